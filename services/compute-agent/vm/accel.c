/*
 * Tests whether KVM can run guests. On some machines /dev/kvm exists and the ioctls work, but no guest boots.
 * The probe therefore boots a sector (core/vm/probe.h) in QEMU with KVM, with a deadline. A success is cached
 * for this kernel and processor. A failure may come from a busy boot, so the probe runs again later.
 *
 * A node that has had KVM never falls back to emulation. It repeats a failed probe, then counts KVM as lost,
 * and goes on probing. Its cached result stays "kvm", so no worker chooses emulation meanwhile.
 */
#include "vm/accel.h"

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
#include "pure/base/text.h"
#include "pure/config/warning_files.h"
#include "tool/qemu.h"
#include "vm/vm.h"

constexpr int RETRIES = 3;
constexpr int RETRY_S = 300;
/* For a node that has had KVM. The pause doubles up to RETRY_S, and a repeated probe gets more time. */
constexpr int TRIES_BEFORE_LOSS = 3;
constexpr int FIRST_PAUSE_S = 2;
constexpr int PATIENT_PROBE_S = 3 * COMPUTE_PROBE_S;

struct compute_vm_accel {
    struct compute_vm_module *qemu;
    struct atl_process *process;
    struct atl_timer *retry;
    unsigned int failures;
    unsigned int pause_s;
    bool expects_kvm; /* it has worked on this node, or the option demands it */
    bool is_forced;   /* by the option: the device alone decides */
    char lost_path[4096];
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

static bool has_had_kvm(const struct compute_vm_accel *probe)
{
    char text[8];
    return atl_fs_read_text(probe->path, text, sizeof text, &read_start, NULL) == ATL_OK &&
           atl_text_begins(text, "kvm\n");
}

static bool has_kvm_device(void)
{
    return access("/dev/kvm", R_OK | W_OK) == 0;
}

/* The guests that start at boot wait until the accelerator is set. */
static void note_missing_kvm(struct compute_vm_accel *probe, const char *why)
{
    const unsigned int doubled_s = probe->failures++ == 0 ? FIRST_PAUSE_S : 2 * probe->pause_s;
    probe->pause_s = doubled_s < RETRY_S ? doubled_s : RETRY_S;
    probe->retry =
        atl_loop_timer(probe->qemu->compute->loop, probe->pause_s * ATL_SECOND, 0, on_retry, probe);
    if (probe->failures < TRIES_BEFORE_LOSS)
        return;
    struct atl_error error = {0};
    if (atl_fs_replace(probe->lost_path, why, strlen(why), NULL, &error) != ATL_OK)
        atl_log(ATL_WARNING, "accelerator-not-kept", "%s", error.text);
    if (probe->failures == TRIES_BEFORE_LOSS)
        atl_log(ATL_ERROR, "accelerator", "this node has lost KVM (%s); it does not emulate virtual machines",
                why);
    probe->qemu->accel = "kvm";
}

static void use_kvm(struct compute_vm_accel *probe, const char *why)
{
    (void)unlink(probe->lost_path);
    set_accelerator(probe, "kvm", why);
}

enum atl_code compute_vm_check_kvm(const char *state_dir, const Atoll__Qemu__V1__Config *config,
                                   const struct compute_machine *machine, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format(ATL_KVM_LOST_FILE, state_dir);
    char why[256];
    if (!compute_uses_kvm(config, machine) ||
        atl_fs_read_text(path, why, sizeof why, &read_start, NULL) != ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "kvm",
                    "this node has lost KVM: %s; run 'atoll doctor' on it, or set kvm=0 to emulate this VM",
                    why);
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
    /* A power cut must not make the node forget that it has had KVM. */
    const struct atl_fs_replace_options options = {.mode = 0640, .sync = true};
    struct atl_error error = {0};
    if (atl_fs_replace(probe->path, text, (size_t)length, &options, &error) != ATL_OK)
        atl_log(ATL_WARNING, "accelerator-not-kept", "%s; the next start probes again", error.text);
}

static void note_failed_probe(struct compute_vm_accel *probe, const char *why)
{
    if (probe->expects_kvm) {
        note_missing_kvm(probe, why);
        return;
    }
    save_result(probe, "tcg"); /* workers wait for the file */
    set_accelerator(probe, "tcg", why);
}

static void on_probe_exit(const struct atl_process_end *end, void *user)
{
    struct compute_vm_accel *probe = user;
    probe->process = NULL;
    bool works = end->output != NULL && strstr(end->output, COMPUTE_PROBE_WORD) != NULL;
    (void)unlink(probe->image);
    if (works) {
        save_result(probe, "kvm");
        use_kvm(probe, "a guest booted with KVM");
        return;
    }
    note_failed_probe(probe, "no guest booted with KVM in time");
    if (!probe->expects_kvm)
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

static void start_probe(struct compute_vm_accel *probe)
{
    if (!has_kvm_device()) {
        note_failed_probe(probe, "/dev/kvm is not available");
        return;
    }
    if (probe->is_forced) {
        use_kvm(probe, "as configured");
        return;
    }
    const bool is_patient = probe->expects_kvm && probe->failures > 0;
    char drive[4200];
    (void)snprintf(drive, sizeof drive, "file=%s,format=raw,if=ide,snapshot=on", probe->image);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_tool tool =
        ATL_QEMU(&arena, "-accel", "kvm", "-machine", "q35", "-cpu", "host", "-m", "32", "-nodefaults",
                 "-display", "none", "-serial", "stdio", "-device", "isa-debug-exit,iobase=0xf4,iosize=0x04",
                 "-drive", drive, "-no-reboot");
    const struct atl_process_options options = {.argv = tool.argv,
                                                .capture = 65536,
                                                .timeout = (is_patient ? PATIENT_PROBE_S : COMPUTE_PROBE_S) *
                                                           ATL_SECOND};
    struct atl_error error = {0};
    if (!write_image(probe) || atl_process_start(probe->qemu->compute->loop, &options, on_probe_exit, probe,
                                                 &probe->process, &error) != ATL_OK)
        note_failed_probe(probe, error.text[0] != '\0' ? error.text : "the probe could not be started");
}

static void detect_accelerator(struct compute_vm_accel *probe)
{
    probe->expects_kvm = probe->is_forced || has_had_kvm(probe);
    if (!probe->expects_kvm)
        (void)unlink(probe->lost_path);
    const bool was_lost = access(probe->lost_path, F_OK) == 0;
    if (probe->is_forced)
        probe->qemu->accel = "kvm";
    else if (!was_lost && has_kvm_device() && load_result(probe))
        return;
    if (!probe->expects_kvm)
        (void)unlink(probe->path); /* workers must wait for the new result */
    if (probe->expects_kvm || has_kvm_device())
        start_probe(probe);
    else
        set_accelerator(probe, "tcg", "/dev/kvm is not available");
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
    (void)snprintf(probe->lost_path, sizeof probe->lost_path, ATL_KVM_LOST_FILE, options->state_dir);
    probe->is_forced = strcmp(options->accel, "kvm") == 0;
    if (strcmp(options->driver, "fake") == 0 || (!probe->is_forced && strcmp(options->accel, "auto") != 0)) {
        (void)unlink(probe->lost_path); /* the administrator accepts emulation */
        (void)unlink(probe->path);
        set_accelerator(probe, probe->is_forced ? "kvm" : "tcg", "as configured");
        return;
    }
    detect_accelerator(probe);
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
