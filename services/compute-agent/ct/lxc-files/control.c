/* Messages to the worker, the progress and the bandwidth limit. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "ct/lxc-files/files.h"

constexpr int REPORT_MS = 200;

static ATL_PRINTF(2, 0) bool send_text(int flags, const char *format, va_list arguments)
{
    char text[ATL_TEXT_MAX];
    (void)vsnprintf(text, sizeof text, format, arguments);
    return send(COMPUTE_CT_CONTROL_FD, text, strlen(text), MSG_NOSIGNAL | flags) >= 0;
}

void compute_ct_control_send(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const bool is_sent = send_text(0, format, arguments);
    va_end(arguments);
    if (!is_sent)
        _exit(1);
}

bool compute_ct_control_offer(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const bool is_sent = send_text(MSG_DONTWAIT, format, arguments);
    va_end(arguments);
    return is_sent;
}

void compute_ct_control_wait(void)
{
    char byte = 0;
    if (recv(COMPUTE_CT_CONTROL_FD, &byte, 1, 0) != 1)
        _exit(1);
}

atl_ns compute_ct_read_clock(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail */
    return now.tv_sec * ATL_SECOND + now.tv_nsec;
}

void compute_ct_meter_add(struct compute_ct_meter *meter, size_t moved_bytes)
{
    const atl_ns now = compute_ct_read_clock();
    if (meter->started_at == 0)
        meter->started_at = now;
    meter->done_bytes += moved_bytes;
    meter->moved_bytes += moved_bytes;
    if (now - meter->reported_at > REPORT_MS * ATL_MS) {
        meter->reported_at = now;
        compute_ct_control_send("progress %" PRIu64 " %s", meter->done_bytes, meter->label);
    }
    if (meter->limit_kib_s == 0)
        return;
    const atl_ns due_ms = (atl_ns)((double)meter->moved_bytes / 1.024 / (double)meter->limit_kib_s);
    const atl_ns wait_ms = due_ms - (now - meter->started_at) / ATL_MS;
    struct pollfd worker = {.fd = COMPUTE_CT_CONTROL_FD, .events = POLLIN};
    if (wait_ms > 0 && poll(&worker, 1, (int)wait_ms) > 0)
        _exit(1);
}
