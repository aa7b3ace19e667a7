/* atoll-compute-agent: virtual machines and containers of a node. */
/*
 * Security of compute-agent. Outside input: requests of users; answers of guest agents; guests from other
 * clusters.
 */
#include <stdlib.h>

#include "compute.h"
#include "drivers/driver.h"
#include "stream/stream.h"

static struct compute_options options = {.driver = "libvirt",
                                         .libvirt_uri = "qemu:///system",
                                         .accel = "auto",
                                         .qemu_user = "libvirt-qemu",
                                         .lxc_driver = "lxc"};
static const char *fake_guests = "0";
static const char *fake_first = "10000";
static const char *fake_containers = "0";

static const struct atl_program_option program_options[] = {
    {"driver", "NAME", "driver for virtual machines: libvirt, or fake in a build for tests", &options.driver,
     NULL},
    {"libvirt-uri", "URI", "libvirt connection URI", &options.libvirt_uri, NULL},
    {"accel", "MODE", "accelerator: auto (test KVM with a boot probe), kvm or tcg", &options.accel, NULL},
    {"qemu-user", "NAME", "user that QEMU runs as", &options.qemu_user, NULL},
    {"lxc-path", "DIR", "folder of liblxc's files; default: below the state folder", &options.lxc_path, NULL},
    {"fake-guests", "COUNT", "number of virtual machines that the fake driver simulates", &fake_guests, NULL},
    {"fake-first", "ID", "id of the first simulated virtual machine", &fake_first, NULL},
    {"lxc-driver", "NAME", "driver for containers: lxc, or fake in a build for tests", &options.lxc_driver,
     NULL},
    {"fake-containers", "COUNT", "number of containers that the fake driver simulates", &fake_containers,
     NULL},
};

static enum atl_code parse_count(const char *name, const char *text, uint32_t *ret_count,
                                 struct atl_error *err)
{
    char *end = NULL;
    unsigned long count = strtoul(text, &end, 10);
    if (*end != '\0' || count > 1000000)
        return atl_fail(err, ATL_E_INVALID, name, "'%s' is not a number up to 1000000", text);
    *ret_count = (uint32_t)count;
    return ATL_OK;
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct compute_agent *compute = NULL;
    enum atl_code code = parse_count("fake-guests", fake_guests, &options.fake_guests, err);
    if (code == ATL_OK)
        code = parse_count("fake-first", fake_first, &options.fake_first, err);
    if (code == ATL_OK)
        code = parse_count("fake-containers", fake_containers, &options.fake_containers, err);
    if (code == ATL_OK)
        code = compute_open(program, &options, &compute, err);
    *ret_self = compute;
    return code;
}

static void stop(void *self)
{
    struct compute_agent *compute = self;
    compute_close(&compute);
}

int main(int argc, char **argv)
{
    static atl_standby_step_fn *const standby_steps[] = {compute_libvirt_preload, atl_stream_preload, NULL};
    size_t task_count = 0;
    compute_attach_modules();
    const struct atl_task_type *tasks = compute_task_types(&task_count);
    return atl_program_main(
        &(const struct atl_program_spec){.name = "compute-agent",
                                         .summary = "virtual machines and containers of a node",
                                         .options = program_options,
                                         .option_count = ATL_COUNT(program_options),
                                         .tasks = tasks,
                                         .task_count = task_count,
                                         .standby_steps = standby_steps,
                                         .start = start,
                                         .stop = stop},
        argc, argv);
}
