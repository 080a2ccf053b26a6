# Sets up a broker, as root, at the first boot. Terraform installs disk.sh, and puts these variables above it:
#
#   PACKAGE_URL, PACKAGE_SHA256   the Debian package
#   DISK, DRIVES                  a pattern for the local drives, and their number
#   COMMAND_CONFIG                client properties for a secured cluster, or nothing
#   SETTINGS                      lines of strandline.toml
#   DRAINED                       the name that exists once the broker is to leave the cluster
set -eu

# Automatic upgrades may hold dpkg's lock at the first boot.
apt_install() { DEBIAN_FRONTEND=noninteractive apt-get install --yes -o DPkg::Lock::Timeout=600 "$@"; }
require() { command -v "$1" >/dev/null || { apt-get update && apt_install --no-install-recommends "$1"; }; }
require curl
[ "$DRIVES" -eq 1 ] || require mdadm

chmod 755 /usr/local/sbin/strandline-disk
cat >/etc/systemd/system/strandline-disk.service <<END
[Unit]
Description=Local disk of the Strandline broker
Before=strandline.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/strandline-disk $DISK $DRIVES

[Install]
RequiredBy=strandline.service
END
systemctl daemon-reload
systemctl enable --now strandline-disk.service

mkdir -p /etc/strandline
{
    echo 'data.dir = "/var/lib/strandline"'
    printf '%s\n' "$SETTINGS"
} >/etc/strandline/strandline.toml
(umask 077 && printf '%s\n' "$COMMAND_CONFIG" >/etc/strandline/leave.properties)

# Terraform marks a broker that is to go with a name in DNS. The broker gives its partitions to others, leaves the cluster
# and ends the instance. It begins again if a step fails before the broker has stopped.
cat >/usr/local/sbin/strandline-leave <<'END'
#!/bin/sh
set -eu
getent ahostsv4 "$1" >/dev/null || exit 0
login=--command-config=/etc/strandline/leave.properties
# The own admin port needs no login from root, unless it has TLS.
set -- --admin 127.0.0.1:9644
strandline cluster status "$@" >/dev/null || set -- "$@" $login
status=$(strandline cluster status "$@")
broker=$(echo "$status" | sed -n 's/^broker \([0-9]*\) of cluster .*/\1/p')
others=$(echo "$status" | awk -v own="$broker" '$3 == "up" && $1 != own { print $2 }' | paste -s -d ,)
strandline cluster drain "$broker" "$@"
systemctl stop strandline.service
until strandline cluster remove "$broker" --bootstrap "$others" $login; do sleep 5; done
systemctl poweroff
END
chmod 755 /usr/local/sbin/strandline-leave
cat >/etc/systemd/system/strandline-leave.service <<END
[Unit]
Description=End of a Strandline broker that Terraform has marked

[Service]
Type=oneshot
ExecStart=/usr/local/sbin/strandline-leave $DRAINED.
Restart=on-failure
RestartSec=5s
END
cat >/etc/systemd/system/strandline-leave.timer <<'END'
[Unit]
Description=Looks once a minute whether Terraform has marked this broker

[Timer]
OnActiveSec=1min
OnUnitInactiveSec=1min

[Install]
WantedBy=timers.target
END
systemctl daemon-reload
systemctl enable --now strandline-leave.timer

package=$(mktemp --suffix .deb)
curl --fail --silent --show-error --location --retry 10 --retry-connrefused --output "$package" "$PACKAGE_URL"
echo "$PACKAGE_SHA256  $package" | sha256sum --check --quiet
chmod 644 "$package"
# Its configuration is there, so the package raises the limits of UDP buffers and starts the broker.
apt_install "$package"
rm "$package"
# Returns when the broker serves clients, or fails. Nothing comes after it: systemd starts a broker that failed again.
systemctl start strandline.service
