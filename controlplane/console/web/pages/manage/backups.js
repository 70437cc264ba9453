// The backup schedule and its last result.

import { now } from "../../connection.js";
import { duration, plural, sh } from "../../format.js";
import { Command } from "../../parts/action.js";
import { DialogButton, destructive } from "../../parts/dialog.js";
import { Facts, Loaded, Page, Section } from "../../parts/page.js";
import { note, useResource } from "../../parts/resources.js";
import { html, useState } from "../../view.js";

/** @import {Form} from "../../parts/dialog.js" */
/** @typedef {{everySeconds: number, destination: string, keep: number, lastBackupAt?: number, lastBackup?: string, trouble?: string}} BackupSchedule */
/** @typedef {{volumes?: {name: string, newestSnapshot?: object}[], hostPaths?: {path: string}[], images?: string[]}} Gaps */

const MAX_GAPS_LISTED = 10;
const CONTENT = { volumes: "Include volumes", registry: "Include images", logs: "Include container logs" };

/** @param {string} destination */
const isBucket = (destination) => destination.startsWith("http");

/**
 * Lists the data that the backups leave out, as `ctl backup schedule` does.
 * @param {Gaps} gaps
 */
function gapNotes({ volumes = [], hostPaths = [], images = [] }) {
  const kinds = {
    volumes: volumes.map(({ name, newestSnapshot }) => `${name} (${newestSnapshot ? "has an" : "no"} off-host snapshot)`),
    "writable host paths": hostPaths.map(({ path }) => path),
    images,
  };
  return Object.entries(kinds)
    .filter(([, names]) => names.length > 0)
    .map(([kind, names]) => {
      const more = names.length > MAX_GAPS_LISTED ? ` and ${names.length - MAX_GAPS_LISTED} more` : "";
      return note("degraded", `The backups leave out these ${kind}: ${names.slice(0, MAX_GAPS_LISTED).join(", ")}${more}.`);
    });
}

/** @type {(current: BackupSchedule | undefined, onDone: Form["onDone"]) => Form} */
const setSchedule = (current, onDone) => ({
  onDone,
  initial: {
    destination: current?.destination ?? "",
    hours: String(Math.ceil((current?.everySeconds ?? 86400) / 3600)),
    keep: String(current?.keep ?? 14),
    recipient: "",
    region: "us-east-1",
    secret: "",
  },
  fields: (field, { destination }) => [
    field("destination", "Destination", { hint: "A directory on the servers, or https://HOST/BUCKET" }),
    field("recipient", "Public key", { placeholder: "age1…", hint: "Create a key pair with ctl backup key." }),
    isBucket(destination) && [
      field("region", "Bucket region"),
      field("secret", "Bucket secret", { required: false, hint: "The name of the secret with its credentials" }),
    ],
    field("hours", "Hours between backups", { type: "number", min: 1 }),
    field("keep", "Backups to keep", { type: "number", min: 1, max: 10000 }),
    Object.entries(CONTENT).map(([name, label]) => field(name, label, { type: "checkbox", required: false })),
  ],
  change(values) {
    const { destination, hours, keep, recipient, region, secret } = values;
    const included = Object.keys(CONTENT).filter((name) => values[name]);
    const content = Object.fromEntries(included.map((name) => [name, true]));
    const bucket = isBucket(destination) && { bucketRegion: region, bucketSecret: secret || undefined };
    return {
      label: current ? "Replace schedule" : "Schedule backups",
      command:
        sh`ctl backup schedule --to ${destination} --every ${hours}h --keep ${keep} --recipient ${recipient}` +
        (bucket ? sh` --bucket-region ${region}` + (secret && sh` --bucket-secret ${secret}`) : "") +
        included.map((name) => ` --${name}`).join(""),
      calls: [
        ["PutBackupSchedule", { destination, everySeconds: Number(hours) * 3600, keep: Number(keep), recipient, content, ...bucket }],
      ],
      effect: `${current ? "This replaces every setting, so select the content to include again. " : ""}The first backup starts now.`,
    };
  },
});

/** @type {(schedule: BackupSchedule, onDone: Form["onDone"]) => Form} */
const turnOff = ({ destination }, onDone) =>
  destructive(
    {
      label: "Turn off backups",
      command: "ctl backup schedule --off",
      calls: [["PutBackupSchedule", {}]],
      effect: `No more backups are written to ${destination}. Existing backups are kept, and the recovery key's backups are not affected.`,
    },
    onDone,
  );

/** @param {BackupSchedule} [schedule] */
function status(schedule) {
  if (!schedule) return note("changing", "Backups are not scheduled. A schedule can add a bucket, volumes, images and logs.");
  const { trouble, lastBackupAt, everySeconds } = schedule;
  if (trouble) return note("down", `The last backup failed: ${trouble}`);
  if (!lastBackupAt) return note("changing", "Waiting for the first backup.");
  const age = now() - lastBackupAt;
  return note(age > 2 * everySeconds ? "degraded" : "healthy", `The last backup succeeded ${duration(age)} ago.`);
}

/** @param {{schedule?: BackupSchedule}} properties */
function Schedule({ schedule }) {
  // Only the response to a change has the gaps.
  const [gaps, setGaps] = useState();
  const onDone = (/** @type {{notCovered?: Gaps}} */ { notCovered }) => setGaps(notCovered);
  const facts = schedule && {
    Destination: schedule.destination,
    Every: duration(schedule.everySeconds),
    Keeps: plural(schedule.keep, "backup"),
    "Last backup": schedule.lastBackup,
  };
  return html`
    ${status(schedule)}
    ${facts && html`<${Facts} of=${facts} />`}
    ${gaps && gapNotes(gaps)}
    <div class="buttons">
      <${DialogButton} form=${setSchedule(schedule, onDone)} />
      ${schedule && html`<${DialogButton} form=${turnOff(schedule, onDone)} />`}
    </div>
  `;
}

/** @param {{backupSchedule?: BackupSchedule}} controlPlane */
const details = ({ backupSchedule }) => html`<${Schedule} schedule=${backupSchedule} />`;

/** @param {{recovery?: {schedule?: BackupSchedule, lacksKey?: boolean, risk?: string}}} controlPlane */
function recoveryKey({ recovery }) {
  if (recovery?.lacksKey) return note("degraded", "The cluster has no recovery key. Run ctl backup key.");
  if (recovery?.risk) return note("degraded", recovery.risk);
  return recovery?.schedule?.lastBackup && html`<${Facts} of=${{ "Newest copies": recovery.schedule.lastBackup }} />`;
}

export const Backups = () => html`
  <${Page} title="Backups">
    <${Section} title="Recovery key"><${Loaded} result=${useResource("DescribeControlPlane")}>${recoveryKey}<//><//>
    <${Section} title="Schedule"><${Loaded} result=${useResource("DescribeControlPlane")}>${details}<//><//>
    <${Section} title="Download and verify a backup">
      <${Command} text=${"ctl backup FILE --key-file KEY\nctl backup verify FILE --key-file KEY"} />
    <//>
  <//>
`;
