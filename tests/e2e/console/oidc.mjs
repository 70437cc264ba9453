// A page behind `authenticate-oidc` sends parallel requests after its access token has expired. Refresh tokens work only once.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";

import { aws, eventually, freePort, see, shell, story } from "./browser.mjs";

shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=test \
  -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -addext basicConstraints=CA:FALSE`);

const providerPort = await freePort();
const issuer = `https://127.0.0.1:${providerPort}`;
const calls = { logins: 0, refreshes: 0 };
const unspent = new Set();
const provider = createServer({ key: readFileSync("key.pem"), cert: readFileSync("cert.pem") }, async (request, response) => {
  const { pathname, searchParams: query } = new URL(request.url ?? "/", issuer);
  /** @type {(status: number, body: object) => unknown} */
  const reply = (status, body) => response.writeHead(status).end(JSON.stringify(body));
  if (pathname === "/login") {
    calls.logins++;
    return response.writeHead(302, { location: `${query.get("redirect_uri")}?code=1&state=${query.get("state")}` }).end();
  }
  // These claims need two cookies.
  if (pathname !== "/token") return reply(200, { sub: "ann", groups: "g".repeat(4000) });
  const old = new URLSearchParams(await text(request)).get("refresh_token");
  if (old) calls.refreshes++;
  if (old && !unspent.delete(old)) return reply(400, { error: "invalid_grant" });
  const token = randomUUID();
  unspent.add(token);
  const claims = Buffer.from(JSON.stringify({ iss: issuer, aud: "shop", sub: "ann", exp: 2 ** 32 })).toString("base64url");
  reply(200, { access_token: randomUUID(), refresh_token: token, id_token: `e30.${claims}.e30`, expires_in: old ? 3600 : 10 });
}).listen(providerPort, "127.0.0.1");
await once(provider.unref(), "listening");

const login = {
  Issuer: issuer,
  AuthorizationEndpoint: `${issuer}/login`,
  TokenEndpoint: `${issuer}/token`,
  UserInfoEndpoint: `${issuer}/user`,
  ClientId: "shop",
  ClientSecret: "secret",
};
const actions = [
  { Type: "authenticate-oidc", Order: 1, AuthenticateOidcConfig: login },
  { Type: "fixed-response", Order: 2, FixedResponseConfig: { StatusCode: "200", ContentType: "text/html", MessageBody: "Welcome" } },
];
/** @param {string} words */
const create = (words) => shell(`ctl --output json ${words}`).match(/arn:aws:[^"]*/)?.[0];
const port = await freePort();
aws(`elbv2 create-listener --protocol HTTPS --port ${port} --load-balancer-arn ${create("load-balancer create shop")} \
  --certificates CertificateArn=${create("certificate import --certificate cert.pem --private-key key.pem")} \
  --default-actions '${JSON.stringify(actions)}'`);

const balancer = spawn("ctl", ["lb", "--data-dir", "lb", "--endpoint", String(process.env.ROADSTEAD_ENDPOINT)], {
  env: { ...process.env, SSL_CERT_FILE: "cert.pem" },
  stdio: "inherit",
});
const exited = once(balancer, "exit");
try {
  await story(async (/** @type {unknown} */ _, /** @type {import("playwright-core").Browser} */ browser) => {
    const url = `https://localhost:${port}/`;
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.on("requestfailed", (request) => console.error(`${request.url()}: ${request.failure()?.errorText}`));
    await eventually("the listener", () => page.request.get(url, { maxRedirects: 0 }).catch(() => false));
    await page.goto(url);
    await see(page, "Welcome");
    const session = async () => (await page.context().cookies()).find(({ name }) => name === "AWSELBAuthSessionCookie-0")?.value;
    const first = await session();

    await eventually("a refreshed session", async () => {
      const statuses = await page.evaluate(() => {
        /** @type {(_: unknown, index: number) => Promise<Response>} */
        const send = (_, index) => fetch(`/part/${index}`, { redirect: "manual", ...(index % 2 && { method: "POST", body: "order" }) });
        return Promise.all(Array.from({ length: 12 }, send).map(async (response) => (await response).status));
      });
      assert.deepEqual(statuses, Array(12).fill(200));
      return (await session()) !== first;
    });
    const reloaded = await page.reload();
    assert.deepEqual([reloaded?.status(), await reloaded?.headerValue("set-cookie")], [200, null]);
    assert.deepEqual(calls, { logins: 1, refreshes: 1 });
  });
} finally {
  balancer.kill();
  await exited;
}
