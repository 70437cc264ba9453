// Creates the resources that manage.mjs works on.

import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { ctl, register, script, shell } from "./browser.mjs";

/** Part of every secret and webhook path. The server must never send it to a page. */
export const HIDDEN = "hidden-from-pages";
export const MARKUP = "<img src=x onerror=alert(1)>";

function pushVulnerableImage() {
  const affected = [
    {
      package: { ecosystem: "Debian:12", name: "demo" },
      ranges: [{ type: "ECOSYSTEM", events: [{ introduced: "0" }, { fixed: "1.0-2" }] }],
    },
  ];
  const severity = [{ type: "CVSS_V3", score: "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H" }];
  writeFileSync("osv.json", JSON.stringify({ id: "TEST-1", summary: MARKUP, severity, affected }));
  shell(`ctl registry import-advisories osv.json; ctl repository create shop/web --scan-on-push
    mkdir -p etc var/lib/dpkg
    printf 'ID=debian\nVERSION_ID="12"\n' >etc/os-release
    printf 'Package: demo\nStatus: install ok installed\nVersion: 1.0-1\n' >var/lib/dpkg/status
    tar -cf layer.tar etc var`);
  mkdirSync("image");
  /** @type {(type: string, content: Buffer) => {mediaType: string, digest: string, size: number}} */
  function blob(type, content) {
    const hash = createHash("sha256").update(content).digest("hex");
    writeFileSync(`image/${hash}`, content);
    return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${hash}`, size: content.length };
  }
  const layer = blob("layer.v1.tar", readFileSync("layer.tar"));
  const config = { architecture: "amd64", os: "linux", rootfs: { type: "layers", diff_ids: [layer.digest] } };
  writeFileSync(
    "image/manifest.json",
    JSON.stringify({ schemaVersion: 2, config: blob("config.v1+json", Buffer.from(JSON.stringify(config))), layers: [layer] }),
  );
  const { address, username, password } = ctl("registry login");
  shell(
    `skopeo --insecure-policy copy --dest-tls-verify=false --dest-creds ${username}:${password} dir:image docker://${address}/shop/web:1.0`,
  );
}

/** @type {(port: number, webhook: string) => void} */
export function createResources(port, webhook) {
  register("web", { image: "sample:v1", portMappings: [{ containerPort: 8080 }] });
  register("report", script("echo 'cannot reach the database'; exit 3"));
  writeFileSync("service.json", JSON.stringify({ tags: [{ key: "roadstead:project", value: "shop" }] }));
  shell(`ctl load-balancer create main; ctl target-group create web --health-check-path /health
    ctl listener create --load-balancer main --port ${port} --target-group web
    ctl service create web --file service.json --task-definition web --load-balancer web:web:8080
    ctl schedule set nightly-report report --when 'rate(1 day)'
    ctl alarm set web-cpu --service web --when 'cpu>90 for 5m' --call ${webhook}
    ctl alarm set-state web-cpu ALARM
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=shop.example \
      -addext subjectAltName=DNS:shop.example -addext basicConstraints=CA:FALSE -keyout key.pem -out chain.pem`);
  pushVulnerableImage();
}

/** Creates a stack with a service, and one that fails. */
export function createStacks() {
  const aws = `${fileURLToPath(new URL("../../../target/python/bin/aws", import.meta.url))} cloudformation`;
  const stacks = {
    Jobs: { Type: "AWS::ECS::Service", Properties: { ServiceName: "worker", TaskDefinition: "report", DesiredCount: 0 } },
    Broken: { Type: "AWS::EC2::VPC", Properties: { CidrBlock: "10.0.0.0/8" } },
  };
  for (const [name, resource] of Object.entries(stacks)) {
    const Parameters = { Password: { Type: "String", NoEcho: true, Default: HIDDEN } };
    writeFileSync("stack.json", JSON.stringify({ Description: MARKUP, Parameters, Resources: { Only: resource } }));
    shell(`eval "$(ctl aws env)"; ${aws} create-stack --stack-name ${name} --template-body file://stack.json`);
  }
}
