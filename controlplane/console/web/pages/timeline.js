// What happened in a whole cluster.

import { useCall } from "../data.js";
import { ofCluster } from "../metrics.js";
import { Field } from "../parts/field.js";
import { Failure, Page } from "../parts/page.js";
import { Timeline } from "../parts/timeline.js";
import { setQuery } from "../route.js";
import { html } from "../view.js";

export function ClusterTimeline({ overview: { clusters }, query }) {
  const cluster = query.cluster ?? clusters[0] ?? "default";
  const { data, error } = useCall("ListDeployments", { cluster }, { every: 5 });
  return html`
    <${Page} title="Timeline">
      <${Failure} error=${error} />
      <${Timeline} cluster=${cluster} metrics=${ofCluster({ cluster })} deployments=${data} query=${query}>
        <${Field} label="Cluster" options=${clusters} value=${cluster} onValue=${(cluster) => setQuery({ cluster })} />
      <//>
    <//>
  `;
}
