services:
  db:
    image: postgres:15
    command: postgres -c cluster_name=${VERSION} -c work_mem=${WORK_MEM}
    environment:
      POSTGRES_PASSWORD: correct-horse
    ports: ["5432:5432"]
    volumes: [data:/var/lib/postgresql/data]
    restart: always

volumes:
  data:
