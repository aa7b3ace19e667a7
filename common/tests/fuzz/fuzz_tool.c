/* The output of other programs: a line of apt-get, a message, and the answers of a QMP monitor. */
#include <string.h>
#include <sys/socket.h>

#include "io/fs.h"
#include "pure/base/foreign.h"
#include "pure/formats/json_read.h"
#include "tool/apt.h"
#include "tool/qmp.h"

constexpr int SOCKET_HOLDS_BYTES = 16384;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_step(double, const char *step, void *user)
{
    const char *line = user;
    atl_assert(step > line && step <= line + strlen(line));
}

static void read_as_monitor(const uint8_t *data, size_t size)
{
    int ends[2];
    const int failed = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
    atl_assert(failed == 0);
    ATL_CLOSE_AT_EXIT int daemon = ends[1];
    ATL_CLEANUP(atl_qmp_done) struct atl_qmp qmp = {.socket = ends[0], .timeout = ATL_MINUTE};
    if (!atl_write_all(daemon, data, size) || shutdown(daemon, SHUT_WR) != 0)
        return;

    ATL_JSON_AT_EXIT json_object *value = NULL;
    struct atl_error error = {0};
    const enum atl_code code = atl_qmp_run(&qmp, "query", NULL, &value, &error);
    atl_assert((code == ATL_OK) == (value != NULL));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > SOCKET_HOLDS_BYTES)
        return 0;
    ATL_FREE_AT_EXIT char *line = atl_strndup((const char *)data, size);
    (void)atl_apt_read_line(&(const struct atl_apt){.on_progress = check_step, .user = line}, line);
    atl_assert(atl_foreign_zfs_code(line) != ATL_OK && atl_foreign_lvm_code(line) != ATL_OK);
    read_as_monitor(data, size);
    return 0;
}
