// The calls of libmicrohttpd that take variable arguments or return unions, which Swift cannot use.
#pragma once

#include <limits.h>
#include <microhttpd.h>

/// A daemon without threads of its own on a listening socket, which it closes when it stops. NULL on failure.
static inline struct MHD_Daemon *coronet_http_start(int listener, MHD_AccessHandlerCallback handler, void *context,
                                                    unsigned connections, unsigned per_peer, unsigned idle_seconds) {
    return MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, handler, context,
                            MHD_OPTION_LISTEN_SOCKET, listener,
                            MHD_OPTION_CONNECTION_LIMIT, connections,
                            MHD_OPTION_PER_IP_CONNECTION_LIMIT, per_peer,
                            MHD_OPTION_CONNECTION_TIMEOUT, idle_seconds,
                            MHD_OPTION_END);
}

/// Becomes readable when the daemon has work.
static inline int coronet_http_poll_descriptor(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

static inline unsigned coronet_http_connections(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
}

/// Does the work that is ready. Returns the milliseconds until it must run again; -1 for no limit.
static inline int coronet_http_run(struct MHD_Daemon *daemon) {
    MHD_UNSIGNED_LONG_LONG millis;
    unsigned before = coronet_http_connections(daemon);
    MHD_run(daemon);
    // A full daemon stops watching its listener, and resumes only at the start of a run that finds room.
    if (coronet_http_connections(daemon) < before) return 0;
    if (MHD_get_timeout(daemon, &millis) != MHD_YES) return -1;
    return millis > INT_MAX ? INT_MAX : (int)millis;
}

static inline int coronet_http_socket(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    return info ? info->connect_fd : -1;
}

/// A response with a copy of the body. NULL on failure.
static inline struct MHD_Response *coronet_http_response(const char *body, size_t length) {
    return MHD_create_response_from_buffer(length, (void *)body, MHD_RESPMEM_MUST_COPY);
}

// The names under which Swift sees the library's enumerations depend on its version.
static inline enum MHD_Result coronet_http_yes(void) { return MHD_YES; }
static inline enum MHD_Result coronet_http_no(void) { return MHD_NO; }

static inline const char *coronet_http_header(struct MHD_Connection *connection, const char *name) {
    return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}
