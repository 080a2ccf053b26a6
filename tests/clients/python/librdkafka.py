"""What the programs with confluent-kafka share."""

import time


def security(opts):
    """TLS and SASL."""
    given = opts.security

    def token(_):
        with open(given["token"]) as file:
            return file.read().strip(), time.time() + 3600

    settings = {
        "security.protocol": given.get("protocol"),
        "ssl.ca.location": given.get("ca"),
        "ssl.certificate.location": given.get("certificate"),
        "ssl.key.location": given.get("certificate"),
        "sasl.mechanism": given.get("mechanism"),
        "sasl.username": given.get("user"),
        "sasl.password": given.get("password"),
        "oauth_cb": token if "token" in given else None,
    }
    return {name: value for name, value in settings.items() if value is not None}
