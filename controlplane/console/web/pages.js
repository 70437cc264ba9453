// The pages that are loaded once the first screen is drawn.

export { Create } from "./pages/create.js";
export { Definitions } from "./pages/definitions.js";
export { Deployment } from "./pages/deployment.js";
export { Instance } from "./pages/instance.js";
export { Logs } from "./pages/logs.js";
export { Service } from "./pages/service.js";
export { Task } from "./pages/task.js";
export { ClusterTimeline } from "./pages/timeline.js";
export { Manage } from "./pages/manage.js";
export { Project } from "./pages/project.js";
export { Projects } from "./pages/projects.js";
