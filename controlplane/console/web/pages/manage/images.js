// The registry's repositories, their images, and each image's scan findings.

import { createRepository } from "../../actions.js";
import { call } from "../../connection.js";
import { bytes, capital, count, plural, sh, time } from "../../format.js";
import { Action, Command } from "../../parts/action.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { badge, externalLink, list, note, remark, useList, usePolled, useResource } from "../../parts/resources.js";
import { go, link } from "../../route.js";
import { html } from "../../view.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {{digest: string, tags?: string[], bytes: number, pushedAt: number, scan?: string, usedBy?: string}} Image
 * @typedef {{name: string, severity: string, description?: string, uri: string, attributes: {key: string, value: string}[]}} Finding
 * @typedef {{status: string, description: string, findings: Finding[]}} Scan
 */

/** @param {string} digest */
const shortDigest = (digest) => digest.slice(0, "sha256:".length + 12);

/** @param {Image} image */
const imageName = ({ tags, digest }) => tags?.join(", ") || shortDigest(digest);

/** @param {string} severities */
const severityHealth = (severities) => (/CRITICAL|HIGH/.test(severities) ? "down" : /MEDIUM|LOW/.test(severities) ? "degraded" : "idle");

/** Only a completed scan without findings is green. */
const scanBadge = (scan = "not scanned") => badge(`${scan === "no findings" ? "healthy" : severityHealth(scan)} wraps`, capital(scan));

/** @type {Form} */
const CREATE = {
  fields: (field) => field("repository", "Name"),
  change: ({ repository = "" }) => /** @type {Change} */ (createRepository({ repository, scanOnPush: true })),
};

export function Repositories() {
  /** @type {Result<{name: string, images: number, bytes: number, scanOnPush: boolean}[]>} */
  const result = useList("ListRepositories", {}, "repositories");
  const table = list({
    result,
    name: ({ name }) => name,
    columns: {
      Repository: ({ name }) => html`<a href=${link(["manage", "images", name])}>${name}</a>`,
      Images: ({ images }) => count(images),
      Size: (repository) => bytes(repository.bytes),
      "Scan on push": ({ scanOnPush }) => (scanOnPush ? "Yes" : "No"),
    },
    empty: "No repositories. Create one to push images to the cluster's registry.",
  });
  return html`<${Page} title="Images" actions=${html`<${DialogButton} form=${CREATE} />`}><div class="card">${table}</div><//>`;
}

/** @type {(request: object) => Promise<Scan | null>} */
async function loadScan(request) {
  const findings = [];
  for (let nextToken; ;) {
    /** @type {{imageScanStatus: Scan, imageScanFindings?: {findings: Finding[]}, nextToken?: string} | null} */
    const page = await call("ecr:DescribeImageScanFindings", { ...request, maxResults: 1000, nextToken }).catch((error) =>
      error.code === "ScanNotFoundException" ? null : Promise.reject(error),
    );
    if (!page) return null;
    findings.push(...(page.imageScanFindings?.findings ?? []));
    nextToken = page.nextToken;
    if (!nextToken) return { ...page.imageScanStatus, findings };
  }
}

/** @type {(finding: Finding, name: string) => string | undefined} */
const attribute = (finding, name) => finding.attributes.find(({ key }) => key === name)?.value;

/** @param {Scan} scan */
function findingList({ status, description, findings }) {
  if (status !== "COMPLETE") return note(status === "IN_PROGRESS" ? "changing" : "degraded", `No result: ${description}`);
  return list({
    result: { data: findings },
    name: (finding) => `${finding.name} ${finding.severity} ${finding.attributes.map(({ value }) => value)}`,
    columns: {
      Advisory: ({ uri, name }) => externalLink(uri, name),
      Severity: ({ severity }) => badge(severityHealth(severity), capital(severity.toLowerCase())),
      Package: (finding) => attribute(finding, "package_name"),
      Installed: (finding) => attribute(finding, "package_version"),
      "Fixed in": (finding) => attribute(finding, "fixed_in") ?? "No fix",
    },
    below: (finding) => remark(finding.description),
    empty: "The scan found no known vulnerabilities.",
  });
}

/** @param {{repository: string, digest: string, image?: Image}} properties */
function Findings({ repository, digest, image }) {
  const request = { repositoryName: repository, imageId: { imageDigest: digest } };
  const result = usePolled(request, () => loadScan(request));
  /** @type {Change} */
  const scan = {
    label: "Scan image",
    command: sh`ctl image scan ${repository}@${shortDigest(digest)}`,
    calls: [["ecr:StartImageScan", request]],
  };
  const facts = {
    Digest: html`<code>${digest}</code>`,
    Size: image && bytes(image.bytes),
    Pushed: image && time(image.pushedAt),
    "Used by": image?.usedBy,
  };
  return html`
    <${Page} title=${image ? imageName(image) : shortDigest(digest)} above=${html`Image in <a href=${link(["manage", "images", repository])}>${repository}</a>`}>
      <div class="card"><${Facts} of=${facts} /></div>
      <${Section} title="Findings">
        <${Loaded} result=${result} missing="This image has not been scanned.">${findingList}<//>
        ${result.data?.status !== "COMPLETE" && html`<${Action} action=${scan} />`}
      <//>
    <//>
  `;
}

/**
 * Returns why the server would reject the deletion of these images, if it would.
 * @param {Image[]} images
 */
function obstacle(images) {
  const used = images.find(({ usedBy }) => usedBy);
  return used && `This fails, because ${imageName(used)} is in use by ${used.usedBy}.`;
}

/** @type {(repository: string, image: Image) => Form} */
function deleteImage(repository, image) {
  const reference = `${repository}@${image.digest}`;
  const tags = image.tags?.length ? `, with its tags: ${image.tags.join(", ")}` : "";
  return destructive({
    label: "Delete image",
    command: sh`ctl repository delete-image ${reference}`,
    calls: [["DeleteImage", { image: reference }]],
    effect: obstacle([image]) ?? `This permanently deletes ${shortDigest(image.digest)}${tags}.`,
  });
}

/** @param {PageProperties} page */
export function Repository({ path: [repository, digest] }) {
  /** @type {Result<Image[]>} */
  const result = useList("ListImages", { repository }, "images");
  const uri = useResource("ecr:DescribeRepositories", { repositoryNames: [repository] }).data?.repositories[0].repositoryUri;
  if (digest)
    return html`<${Findings} repository=${repository} digest=${digest} image=${result.data?.find((image) => image.digest === digest)} />`;
  const images = result.data ?? [];
  const remove = destructive(
    {
      label: "Delete repository",
      command: sh`ctl repository delete ${repository} --force`,
      calls: [["DeleteRepository", { name: repository, force: true }]],
      effect: obstacle(images) ?? `This permanently deletes the repository and its ${plural(images.length, "image")}.`,
    },
    () => go(["manage", "images"]),
  );
  const table = list({
    result,
    name: (image) => `${imageName(image)} ${image.digest}`,
    columns: {
      Image: (image) => html`<a href=${link(["manage", "images", repository, image.digest])}>${imageName(image)}</a>`,
      Findings: (image) => scanBadge(image.scan),
      Size: (image) => bytes(image.bytes),
      Pushed: (image) => time(image.pushedAt),
      "Used by": (image) => image.usedBy,
      Actions: (image) => rowButtons(imageName(image), { Delete: deleteImage(repository, image) }),
    },
    empty: "No images.",
  });
  return html`
    <${Page} title=${repository} above="Repository" actions=${result.data && html`<${DialogButton} subject=${repository} form=${remove} />`}>
      <div class="card">${table}</div>
      ${uri && html`<${Section} title="Push an image"><${Command} text=${sh`ctl registry login\ndocker push ${uri}:TAG`} /><//>`}
    <//>
  `;
}
