// An identity provider on this machine, which logs everybody in as one user, but checks the client, its secret and PKCE.
"use strict";

const crypto = require("node:crypto");
const http = require("node:http");

async function serveProvider(issuer, user) {
  const { publicKey, privateKey } = crypto.generateKeyPairSync("ec", { namedCurve: "P-256" });
  const encoded = (json) => Buffer.from(JSON.stringify(json)).toString("base64url");
  const claims = { iss: issuer, aud: "strandline", sub: user, exp: Math.floor(Date.now() / 1000) + 600 };
  const signed = `${encoded({ alg: "ES256", kid: "key" })}.${encoded(claims)}`;
  const signature = crypto.sign("sha256", Buffer.from(signed), { key: privateKey, dsaEncoding: "ieee-p1363" });
  let asked = new URLSearchParams();
  const server = http.createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, issuer);
    const json = (body) => response.end(JSON.stringify(body));
    if (pathname === "/.well-known/openid-configuration") {
      return json({ issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` });
    }
    if (pathname === "/keys") return json({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "key", alg: "ES256" }] });
    if (pathname === "/authorize") {
      asked = searchParams;
      return response.writeHead(302, { location: `${asked.get("redirect_uri")}?code=code&state=${asked.get("state")}` }).end();
    }
    const form = new URLSearchParams((await request.toArray()).join(""));
    const challenge = crypto.createHash("sha256").update(form.get("code_verifier") ?? "").digest("base64url");
    const isValid = challenge === asked.get("code_challenge") && form.get("redirect_uri") === asked.get("redirect_uri")
      && request.headers.authorization === `Basic ${btoa("console:secret")}`;
    return isValid ? json({ access_token: `${signed}.${signature.toString("base64url")}` }) : response.writeHead(400).end();
  });
  await new Promise((resolve) => server.listen(Number(new URL(issuer).port), "127.0.0.1", resolve));
  return server;
}

module.exports = { serveProvider };
