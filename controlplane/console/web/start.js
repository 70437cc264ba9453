// Logs in while the pages are still being loaded.

import { connect } from "./connection.js";
import { replace, route } from "./route.js";

/** Uses the code of a link from `ctl console`, and takes it out of the address. */
function followLink() {
  const [name, code] = route.get().path;
  if (name !== "login") return false;
  replace([""]);
  connect(code && { code });
  return true;
}

addEventListener("hashchange", followLink);
if (!followLink()) connect();
