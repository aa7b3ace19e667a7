/* atoll-ha-crm: options, start and stop. */
/* Security of ha-crm. Outside input: requests of users; the output of fence agents. */
#include "crm.h"

static const char *agents_folder = "/usr/sbin";

static const struct atl_program_option program_options[] = {
    {"fence-agents", "FOLDER", "folder of the fence_* programs (default /usr/sbin)", &agents_folder, NULL},
};

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    return crm_start(program, agents_folder, ret_self, err);
}

int main(int argc, char **argv)
{
    return atl_program_main(
        &(const struct atl_program_spec){.name = "ha-crm",
                                         .summary = "decides where guests under high availability run",
                                         .options = program_options,
                                         .option_count = ATL_COUNT(program_options),
                                         .start = start,
                                         .stop = crm_stop},
        argc, argv);
}
