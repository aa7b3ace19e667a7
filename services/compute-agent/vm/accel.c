/*
 * Tests whether KVM can run guests. On some machines /dev/kvm exists and the ioctls work, but no guest boots.
 * The probe therefore boots a sector (core/vm/probe.h) in QEMU with KVM, with a deadline. A success is cached
 * for this kernel and processor. A failure may come from a busy boot, so the probe runs again later.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "core/vm/probe.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/text.h"
#include "tool/qemu.h"
#include "vm/vm.h"

enum { RETRIES = 3, RETRY_S = 300 };

struct compute_vm_accel {
    struct compute_vm_module *qemu;
    struct atl_process *process;
    struct atl_timer *retry;
    unsigned int failures;
    char path[4096];  /* cached result */
    char image[4096]; /* boot image */
    char identity[512];
};

static const struct atl_fs_read_options read_start = {.truncate = true};

static void machine_identity(char *text, size_t size)
{
    struct utsname kernel = {0};
    char info[8192];
    (void)uname(&kernel); /* cannot fail with a good pointer */
    (void)atl_fs_read_text("/proc/cpuinfo", info, sizeof info, &read_start, NULL);
    const char *model = strstr(info, "model name");
    int length = model != NULL ? (int)strcspn(model, "\n") : 0;
    (void)snprintf(text, size, "probe %d, %s %s, %.*s", COMPUTE_PROBE_VERSION, kernel.release, kernel.version,
                   length < 200 ? length : 200, model ?: "");
    for (char *at = text; *at != '\0'; at++)
        if (*at == '\n' || *at == '\t')
            *at = ' ';
}

bool compute_vm_emulates(const struct compute_vm_module *qemu)
{
    return qemu->driver == &compute_libvirt_driver && qemu->accel != NULL && strcmp(qemu->accel, "tcg") == 0;
}

static void set_accelerator(struct compute_vm_accel *probe, const char *accel, const char *why)
{
    probe->qemu->accel = accel;
    if (compute_vm_emulates(probe->qemu))
        atl_log(ATL_WARNING, "accelerator",
                "KVM is not in use (%s): virtual machines are emulated with tcg and run many times slower",
                why);
    else
        atl_log(ATL_NOTICE, "accelerator", "virtual machines run with %s (%s)", accel, why);
}

static void start_probe(struct compute_vm_accel *probe);

static void on_retry(void *user)
{
    struct compute_vm_accel *probe = user;
    probe->retry = NULL;
    start_probe(probe);
}

static void retry_later(struct compute_vm_accel *probe)
{
    if (probe->failures++ < RETRIES)
        probe->retry = atl_loop_timer(probe->qemu->compute->loop, RETRY_S * ATL_SECOND * probe->failures, 0,
                                      on_retry, probe);
}

static bool load_result(struct compute_vm_accel *probe)
{
    char text[1024];
    if (atl_fs_read_text(probe->path, text, sizeof text, &read_start, NULL) != ATL_OK)
        return false;
    char *line = strchr(text, '\n');
    if (line == NULL || !atl_text_begins(line + 1, probe->identity))
        return false;
    *line = '\0';
    /* After a failure in this boot, starts need not wait for the same result again. */
    struct stat saved;
    const bool works = strcmp(text, "kvm") == 0;
    if (!works && (strcmp(text, "tcg") != 0 || stat(probe->path, &saved) != 0 ||
                   saved.st_mtim.tv_sec < atl_clock_wall_seconds() - atl_clock_boot() / ATL_SECOND))
        return false;
    set_accelerator(probe, works ? "kvm" : "tcg", "result of an earlier probe");
    if (!works)
        retry_later(probe);
    return true;
}

static void save_result(const struct compute_vm_accel *probe, const char *accel)
{
    char text[1024];
    int length = snprintf(text, sizeof text, "%s\n%s\n", accel, probe->identity);
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0640};
    if (atl_fs_write(probe->path, text, (size_t)length, &options, NULL) != ATL_OK)
        atl_log(ATL_WARNING, "accelerator-not-kept", "cannot write '%s': %s; the next start probes again",
                probe->path, strerror(errno));
}

static void on_probe_exit(const struct atl_process_end *end, void *user)
{
    struct compute_vm_accel *probe = user;
    probe->process = NULL;
    bool works = end->output != NULL && strstr(end->output, COMPUTE_PROBE_WORD) != NULL;
    const char *accel = works ? "kvm" : "tcg";
    (void)unlink(probe->image);
    save_result(probe, accel);
    set_accelerator(probe, accel, works ? "a guest booted with KVM" : "no guest booted with KVM in time");
    if (!works)
        retry_later(probe);
}

static bool write_image(const struct compute_vm_accel *probe)
{
    uint8_t image[COMPUTE_PROBE_SIZE];
    compute_probe_image(image);
    ATL_CLOSE_AT_EXIT int fd = open(probe->image, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    return fd >= 0 && atl_write_all(fd, image, sizeof image) &&
           ftruncate(fd, 1 << 20) == 0; /* the firmware ignores a one-sector disk */
}

static void fall_back_to_tcg(struct compute_vm_accel *probe, const char *why)
{
    save_result(probe, "tcg"); /* workers wait for the file */
    set_accelerator(probe, "tcg", why);
}

static void start_probe(struct compute_vm_accel *probe)
{
    char drive[4200];
    (void)snprintf(drive, sizeof drive, "file=%s,format=raw,if=ide,snapshot=on", probe->image);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_tool tool =
        ATL_QEMU(&arena, "-accel", "kvm", "-machine", "q35", "-cpu", "host", "-m", "32", "-nodefaults",
                 "-display", "none", "-serial", "stdio", "-device", "isa-debug-exit,iobase=0xf4,iosize=0x04",
                 "-drive", drive, "-no-reboot");
    const struct atl_process_options options = {
        .argv = tool.argv, .capture = 65536, .timeout = COMPUTE_PROBE_S * ATL_SECOND};
    struct atl_error error = {0};
    if (!write_image(probe) || atl_process_start(probe->qemu->compute->loop, &options, on_probe_exit, probe,
                                                 &probe->process, &error) != ATL_OK)
        fall_back_to_tcg(probe, error.text[0] != '\0' ? error.text : "the probe could not be started");
}

void compute_vm_accel_open(struct compute_vm_module *qemu)
{
    const struct compute_options *options = &qemu->compute->options;
    struct compute_vm_accel *probe = atl_new0(struct compute_vm_accel);
    qemu->probe = probe;
    probe->qemu = qemu;
    (void)snprintf(probe->path, sizeof probe->path, "%.3900s/compute-agent", options->state_dir);
    (void)mkdir(probe->path, 0750); /* it may exist */
    (void)snprintf(probe->path, sizeof probe->path, "%.3900s/compute-agent/accelerator", options->state_dir);
    (void)snprintf(probe->image, sizeof probe->image, "%.3900s/compute-agent/probe.raw", options->state_dir);
    machine_identity(probe->identity, sizeof probe->identity);
    if (strcmp(options->accel, "kvm") == 0)
        set_accelerator(probe, "kvm", "as configured");
    else if (strcmp(options->accel, "auto") != 0 || strcmp(options->driver, "fake") == 0)
        set_accelerator(probe, "tcg", "as configured");
    else if (access("/dev/kvm", R_OK | W_OK) != 0)
        set_accelerator(probe, "tcg", "/dev/kvm is not available");
    else if (!load_result(probe)) {
        (void)unlink(probe->path); /* workers must wait for the new result */
        start_probe(probe);
    }
}

void compute_vm_accel_close(struct compute_vm_module *qemu)
{
    if (qemu->probe == NULL)
        return;
    atl_timer_free(qemu->probe->retry);
    atl_process_free(qemu->probe->process);
    free(qemu->probe);
    qemu->probe = NULL;
}
