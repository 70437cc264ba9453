/* The task that every system runs. It answers HTTP requests on port 8080 with "VERSION ID", where ID is random.
 *
 * Once it listens, it sends the same text in a datagram to ANNOUNCE_TO, so that the benchmark need not poll any API.
 * On SIGTERM it answers the requests that have arrived, and exits. Without VERSION it only waits, as Kubernetes' pause container.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { HTTP_PORT = 8080, ANNOUNCEMENT_PORT = 7999, MAX_SOCKETS = 512 };

static volatile sig_atomic_t stopping;
static char identity[64];

static void stop(int signal_number) { stopping = signal_number; }

/* The signals stay blocked except during a wait, so that none arrives between a check and the wait. */
static void handle_signals(void) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    signal(SIGTERM, stop);
    signal(SIGINT, stop);
    signal(SIGPIPE, SIG_IGN);
}

static int open_listener(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(HTTP_PORT)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int enabled = 1;

    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &enabled, sizeof enabled);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 128) != 0) {
        perror("cannot listen");
        exit(1);
    }
    return listener;
}

static void announce(const char *host) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(ANNOUNCEMENT_PORT), .sin_addr = {inet_addr(host)}};

    sendto(socket(AF_INET, SOCK_DGRAM, 0), identity, strlen(identity), 0, (struct sockaddr *)&address, sizeof address);
}

/* Returns whether the connection is still open. The benchmark's requests are small, so one read is one request. */
static int answer(int connection) {
    char buffer[8192];
    if (read(connection, buffer, sizeof buffer) <= 0) return 0;

    int length = snprintf(buffer, sizeof buffer, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n%s", strlen(identity), identity);
    return write(connection, buffer, length) == length;
}

static void serve(int listener, const sigset_t *unblocked) {
    struct pollfd sockets[MAX_SOCKETS] = {{.fd = listener, .events = POLLIN}};
    const struct timespec no_wait = {0};
    int count = 1;

    for (;;) {
        int ready = ppoll(sockets, count, stopping ? &no_wait : NULL, unblocked);
        if (ready == 0) return;
        if (ready < 0) continue;

        for (int index = count - 1; index > 0; index--) {
            if (sockets[index].revents && !answer(sockets[index].fd)) {
                close(sockets[index].fd);
                sockets[index] = sockets[--count];
            }
        }

        if (sockets[0].revents && count < MAX_SOCKETS) {
            sockets[count++] = (struct pollfd){.fd = accept(listener, NULL, NULL), .events = POLLIN};
        }
    }
}

int main(void) {
    const char *version = getenv("VERSION");
    const char *host = getenv("ANNOUNCE_TO");
    sigset_t unblocked;
    sigemptyset(&unblocked);
    handle_signals();

    if (!version || !host) {
        sigsuspend(&unblocked);
        return 0;
    }

    unsigned long id;
    if (getrandom(&id, sizeof id, 0) != sizeof id) return 1;
    snprintf(identity, sizeof identity, "%.20s %016lx", version, id);

    int listener = open_listener();
    announce(host);
    serve(listener, &unblocked);
    return 0;
}
