// A standalone build has its own server, and only the packages that it needs.
export default { output: "standalone" };
