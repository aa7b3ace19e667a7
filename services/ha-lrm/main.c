/* atoll-ha-lrm: options, start and stop. */
/* Security of ha-lrm. Outside input: none. */
#include "lrm.h"

static const char *watchdog_path = NULL;

static const struct atl_program_option program_options[] = {
    {"watchdog", "SOCKET", "socket of atoll-watchdog (default RUN/watchdog/mux.sock)", &watchdog_path, NULL},
};

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    return lrm_start(program, watchdog_path, ret_self, err);
}

int main(int argc, char **argv)
{
    return atl_program_main(
        &(const struct atl_program_spec){.name = "ha-lrm",
                                         .summary = "runs this node's guests under high availability",
                                         .options = program_options,
                                         .option_count = ATL_COUNT(program_options),
                                         .start = start,
                                         .stop = lrm_stop},
        argc, argv);
}
