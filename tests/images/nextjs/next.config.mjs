export default { output: "standalone", outputFileTracingExcludes: { "*": ["node_modules/@img/**"] } };
