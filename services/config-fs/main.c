/* atoll-config-fs: serves the configuration tree as /etc/pve. */
/* Security of config-fs. Outside input: files that are written to /etc/pve. */
#include "io/log.h"
#include "service/service.h"
#include "session.h"

static const char *device;
static const char *reason = "atoll-config-mount did not start this program";

static const struct atl_program_option options[] = {
    {"device", "/dev/fd/N", "the mounted FUSE device; set by atoll-config-mount", &device, NULL},
    {"not-mounted", "TEXT", "why there is no device; set by atoll-config-mount", &reason, NULL},
};

/* A node works without the folder, so the service then stays up and does nothing. */
static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    if (device == NULL) {
        ATL_FREE_AT_EXIT char *status = atl_format("STATUS=not mounted: %s", reason);
        atl_notify(status);
        atl_log(ATL_WARNING, "not-mounted", "the configuration is not mounted: %s", reason);
        return ATL_OK;
    }
    struct fs_session *session = NULL;
    enum atl_code code = fs_session_open(program->bus, device, &session, err);
    *ret_self = session;
    return code;
}

static void stop(void *self)
{
    struct fs_session *session = self;
    fs_session_close(&session);
}

int main(int argc, char **argv)
{
    const struct atl_program_spec spec = {.name = "config-fs",
                                          .summary = "the configuration tree as /etc/pve",
                                          .options = options,
                                          .option_count = ATL_COUNT(options),
                                          .start = start,
                                          .stop = stop};
    return atl_program_main(&spec, argc, argv);
}
