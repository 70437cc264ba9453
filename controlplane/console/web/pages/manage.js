// The pages under "Manage", and their menu.

import { Page, Tabs } from "../parts/page.js";
import { link } from "../route.js";
import { html, useLayoutEffect } from "../view.js";
import { Alarm, Alarms } from "./manage/alarms.js";
import { Backups } from "./manage/backups.js";
import { Certificate, Certificates } from "./manage/certificates.js";
import { Repositories, Repository } from "./manage/images.js";
import { LoadBalancer, LoadBalancers } from "./manage/load-balancers.js";
import { Notifications } from "./manage/notifications.js";
import { People } from "./manage/people.js";
import { Schedule, Schedules } from "./manage/schedules.js";
import { Secrets } from "./manage/secrets.js";
import { Stack, Stacks } from "./manage/stacks.js";
import { Volume, Volumes } from "./manage/volumes.js";

const PAGES = [
  { name: "load-balancers", label: "Load balancers", List: LoadBalancers, Details: LoadBalancer },
  { name: "certificates", label: "Certificates", List: Certificates, Details: Certificate },
  { name: "images", label: "Images", List: Repositories, Details: Repository },
  { name: "secrets", label: "Secrets", List: Secrets },
  { name: "volumes", label: "Volumes", List: Volumes, Details: Volume },
  { name: "schedules", label: "Schedules", List: Schedules, Details: Schedule },
  { name: "stacks", label: "Stacks", List: Stacks, Details: Stack },
  { name: "alarms", label: "Alarms", List: Alarms, Details: Alarm },
  { name: "notifications", label: "Notifications", List: Notifications },
  { name: "backups", label: "Backups", List: Backups },
  { name: "people", label: "People", List: People },
];

/** @param {import("../parts/resources.js").PageProperties} page */
export function Manage({ path: [selected, ...path], ...rest }) {
  const page = selected ? PAGES.find(({ name }) => name === selected) : PAGES[0];
  const View = (path[0] && page?.Details) || page?.List;
  // On a phone, the menu scrolls sideways.
  useLayoutEffect(
    () => void document.querySelector("main [aria-current=page]")?.scrollIntoView({ block: "nearest", inline: "center" }),
    [],
  );
  return html`
    <${Tabs} label="Resources" tabs=${PAGES.map(({ name, label }) => [label, link(["manage", name]), name === page?.name])} />
    ${View ? html`<${View} key=${path.join()} path=${path} ...${rest} />` : html`<${Page} title="Page not found" />`}
  `;
}
