services:
  web:
    build:
      context: .
      args:
        # Next.js writes NEXT_PUBLIC_ variables into its scripts, so the build needs them.
        NEXT_PUBLIC_VERSION: ${VERSION:-1}
    expose: ["3000"]
    restart: always
    deploy:
      replicas: 2
