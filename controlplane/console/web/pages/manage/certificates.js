// TLS certificates: their expiry, their renewal, and the load balancers that use them.

import { now } from "../../connection.js";
import { duration, quote, sh, time } from "../../format.js";
import { DialogButton, destructive } from "../../parts/dialog.js";
import { Facts, Loaded, Page } from "../../parts/page.js";
import { badge, list, note, useList, useResource } from "../../parts/resources.js";
import { go, link } from "../../route.js";
import { html } from "../../view.js";
import { resourceName } from "../../wording.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {{CertificateArn: string, DomainName: string, Status?: string, Type?: string, NotAfter?: number, InUse?: boolean, Order?: {Failure?: string}}} CertificateSummary
 * @typedef {{ResourceRecord?: {Name: string, Type: string, Value: string}}} Validation
 * @typedef {CertificateSummary & {SubjectAlternativeNames?: string[], Issuer?: string, InUseBy?: string[], DomainValidationOptions?: Validation[]}} CertificateDetail
 */

const WARNING_SECONDS = 14 * 86400;

/** @type {() => Result<CertificateSummary[]>} */
export const useCertificates = () => useList("acm:ListCertificates", {}, "CertificateSummaryList");

/** @param {CertificateSummary} certificate */
export const certificateLink = ({ CertificateArn, DomainName }) =>
  html`<a href=${link(["manage", "certificates", CertificateArn])}>${DomainName}</a>`;

/** @param {CertificateSummary} certificate */
export function certificateStatus({ Status, NotAfter, Order }) {
  if (!Status) return badge("idle", "Unknown");
  if (!NotAfter) return Status === "PENDING_VALIDATION" && !Order?.Failure ? badge("changing", "Pending") : badge("down", "Not issued");
  const left = NotAfter - now();
  return left <= 0 ? badge("down", "Expired") : badge(left < WARNING_SECONDS ? "degraded" : "healthy", `${duration(left)} left`);
}

/** @param {CertificateSummary} certificate */
const renewal = ({ Type }) => (Type === "IMPORTED" ? "Manual (imported)" : "Automatic");

/** @param {string} text */
const base64 = (text) => btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

/** @type {(CertificateArn?: string, effect?: string) => Form} */
const importCertificate = (CertificateArn, effect) => ({
  fields: (field) => [field("chain", "Certificate and chain (PEM)", { rows: 5 }), field("key", "Private key (PEM)", { rows: 5 })],
  change: ({ chain = "", key = "" }) => ({
    label: CertificateArn ? "Replace certificate" : "Import certificate",
    command: `ctl certificate import --certificate chain.pem --private-key key.pem${CertificateArn ? sh` --replace ${CertificateArn}` : ""}`,
    needs: [["acm:ImportCertificate", { CertificateArn }]],
    calls: [["acm:ImportCertificate", { CertificateArn, Certificate: base64(chain), PrivateKey: base64(key) }]],
    effect,
  }),
});

/** @type {Form} */
const REQUEST = {
  fields: (field) => field("names", "Domain names", { hint: "Separate names with spaces. They must resolve to a load balancer." }),
  change({ names = "" }) {
    const domains = names.split(/[\s,]+/).filter(Boolean);
    return {
      label: "Request certificate",
      command: `ctl certificate request --no-wait ${domains.map(quote).join(" ")}`,
      calls: [["acm:RequestCertificate", { DomainName: domains[0], SubjectAlternativeNames: domains.slice(1) }]],
    };
  },
};

export function Certificates() {
  const table = list({
    result: useCertificates(),
    name: (certificate) => `${certificate.DomainName} ${certificate.CertificateArn}`,
    columns: { Domain: certificateLink, Status: certificateStatus, Renewal: renewal, "In use": ({ InUse }) => (InUse ? "Yes" : "No") },
    below: ({ Order }) => note("degraded", Order?.Failure),
    empty: "No certificates. Request or import one to serve HTTPS.",
  });
  const buttons = html`<${DialogButton} form=${REQUEST} /><${DialogButton} form=${importCertificate()} />`;
  return html`<${Page} title="Certificates" actions=${buttons}><div class="card">${table}</div><//>`;
}

/** @param {{Certificate: CertificateDetail}} response */
function details({ Certificate: certificate }) {
  const { CertificateArn, DomainName, NotAfter, InUseBy = [], DomainValidationOptions = [] } = certificate;
  const balancers = [...new Set(InUseBy.map(resourceName))];
  const records = NotAfter ? [] : DomainValidationOptions.flatMap(({ ResourceRecord }) => ResourceRecord ?? []);
  const facts = {
    Names: certificate.SubjectAlternativeNames?.join(", "),
    Issuer: certificate.Issuer,
    Expires: NotAfter && time(NotAfter),
    Renewal: renewal(certificate),
    "Load balancers": balancers.length
      ? balancers.map((name) => html`<p><a href=${link(["manage", "load-balancers", name])}>${name}</a></p>`)
      : "None",
  };
  const users = balancers.map((name) => `load balancer ${name}`).join(", ");
  const effects = {
    Renew: users ? `The new certificate replaces the current one on ${users}.` : "No load balancer uses this certificate.",
    Delete: users
      ? `This fails, because the certificate is in use by ${users}.`
      : "No load balancer uses it. Its private key is deleted too.",
  };
  /** @type {(verb: "Renew" | "Delete") => Change} */
  const change = (verb) => ({
    label: `${verb} certificate`,
    command: sh`ctl certificate ${verb.toLowerCase()} ${CertificateArn}`,
    calls: [[`acm:${verb}Certificate`, { CertificateArn }]],
    effect: effects[verb],
  });
  const renew = certificate.Type === "IMPORTED" ? importCertificate(CertificateArn, effects.Renew) : { change: () => change("Renew") };
  return html`
    ${note("degraded", certificate.Order?.Failure)}
    ${records.map(({ Name, Type, Value }) => note("changing", `Validation needs this DNS record: ${Name} ${Type} ${Value}`))}
    <div class="card">
      <${Facts} of=${facts} />
      <div class="buttons">
        <${DialogButton} subject=${DomainName} form=${renew} />
        <${DialogButton} subject=${DomainName} form=${destructive(change("Delete"), () => go(["manage", "certificates"]))} />
      </div>
    </div>
  `;
}

/** @param {PageProperties} page */
export function Certificate({ path: [CertificateArn] }) {
  /** @type {Result<{Certificate: CertificateDetail}>} */
  const result = useResource("acm:DescribeCertificate", { CertificateArn });
  const certificate = result.data?.Certificate;
  return html`
    <${Page} title=${certificate?.DomainName ?? "Certificate"} above="Certificate" badge=${certificate && certificateStatus(certificate)}>
      <${Loaded} result=${result}>${details}<//>
    <//>
  `;
}
