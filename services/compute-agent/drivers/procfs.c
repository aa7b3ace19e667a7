/* Finds the QEMU process of each guest and its start time. */
#include "drivers/procfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "drivers/stalls.h"
#include "io/fs.h"
#include "pure/base/text.h"

int64_t compute_now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void compute_pids_done(struct compute_pids *pids)
{
    free(pids->list);
    *pids = (struct compute_pids){0};
}

static size_t read_file(int64_t pid, const char *name, char *text, size_t size)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%" PRId64 "/%s", pid, name);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t got = atl_read_all(fd, text, size - 1);
    text[got > 0 ? got : 0] = '\0';
    return got > 0 ? (size_t)got : 0;
}

/* Returns the start time in clock ticks since boot, or 0 if the process has exited or is a zombie. */
static uint64_t start_ticks(int64_t pid)
{
    char text[1024];
    if (read_file(pid, "stat", text, sizeof text) == 0)
        return 0;
    const char *rest = strrchr(text, ')');
    if (rest == NULL || strlen(rest) < 3 || rest[2] == 'Z')
        return 0;
    unsigned long long ticks = 0;
    if (sscanf(rest + 2, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d %llu",
               &ticks) != 1)
        return 0;
    return ticks;
}

static int64_t ms_of_ticks(uint64_t ticks)
{
    long hertz = sysconf(_SC_CLK_TCK);
    return (int64_t)(ticks * 1000 / (uint64_t)(hertz > 0 ? hertz : 100));
}

/* libvirt passes the versioned type first: "-machine pc-q35-7.2,usb=off". */
static void read_machine(struct compute_process *process)
{
    char text[4096];
    size_t size = read_file(process->pid, "cmdline", text, sizeof text);
    for (size_t at = 0; at + sizeof "-machine" < size; at += strlen(text + at) + 1) {
        if (strcmp(text + at, "-machine") != 0)
            continue;
        const char *type = text + at + sizeof "-machine";
        (void)snprintf(process->machine, sizeof process->machine, "%.*s", (int)strcspn(type, ","), type);
        return;
    }
}

/* Several nodes may share a host and its pids. Each has a separate network namespace. */
static bool is_on_this_node(int64_t pid)
{
    char path[64];
    char own[64] = "";
    char other[64] = "";
    (void)snprintf(path, sizeof path, "/proc/%" PRId64 "/ns/net", pid);
    if (readlink(path, other, sizeof other - 1) < 0 || readlink("/proc/self/ns/net", own, sizeof own - 1) < 0)
        return true; /* unknown; assume this node */
    return strcmp(own, other) == 0;
}

/* Parses libvirt's "-name guest=atoll-100,debug-threads=on". Returns 0 unless it is a guest of this node. */
static uint32_t guest_of(int64_t pid)
{
    char text[4096];
    size_t size = read_file(pid, "cmdline", text, sizeof text);
    if (size == 0 || strstr(text, "qemu") == NULL)
        return 0;
    for (size_t at = 0; at < size; at += strlen(text + at) + 1) {
        if (!atl_text_begins(text + at, "guest=atoll-"))
            continue;
        unsigned long vmid = strtoul(text + at + 12, NULL, 10);
        return vmid >= 100 && vmid <= 999999999 && is_on_this_node(pid) ? (uint32_t)vmid : 0;
    }
    return 0;
}

static struct compute_pid *find_pid(const struct compute_pids *pids, uint32_t vmid)
{
    for (size_t i = 0; i < pids->count; i++)
        if (pids->list[i].vmid == vmid)
            return &pids->list[i];
    return NULL;
}

static void record_process(struct compute_pids *pids, uint32_t vmid, int64_t pid)
{
    struct compute_pid *entry = find_pid(pids, vmid);
    uint64_t ticks = start_ticks(pid);
    if (ticks == 0 || (entry != NULL && entry->process.pid == pid && entry->start_ticks == ticks))
        return;
    if (entry == NULL) {
        if (pids->count == pids->capacity) {
            pids->capacity = pids->capacity * 2 + 16;
            pids->list = atl_realloc(pids->list, pids->capacity * sizeof *pids->list);
        }
        entry = &pids->list[pids->count++];
    }
    *entry = (struct compute_pid){
        .vmid = vmid, .process = {.pid = pid, .started_ms = ms_of_ticks(ticks)}, .start_ticks = ticks};
    read_machine(&entry->process);
}

static void scan_processes(struct compute_pids *pids)
{
    DIR *folder = opendir("/proc");
    if (folder == NULL)
        return;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        char *end = NULL;
        long pid = strtol(entry->d_name, &end, 10);
        uint32_t vmid = end != entry->d_name && *end == '\0' ? guest_of(pid) : 0;
        if (vmid != 0)
            record_process(pids, vmid, pid);
    }
    (void)closedir(folder);
}

static bool is_alive(const struct compute_pid *entry)
{
    return entry != NULL && start_ticks(entry->process.pid) == entry->start_ticks;
}

static void forget_ended(struct compute_pids *pids)
{
    size_t kept = 0;
    for (size_t i = 0; i < pids->count; i++)
        if (is_alive(&pids->list[i]))
            pids->list[kept++] = pids->list[i];
    pids->count = kept;
}

void compute_pids_keep_version(struct compute_pids *pids, const struct compute_sample *sample)
{
    struct compute_pid *entry = find_pid(pids, sample->vmid);
    if (entry != NULL)
        entry->process = sample->process;
}

void compute_pids_fill(struct compute_pids *pids, struct compute_sample *samples, size_t count)
{
    bool scanned = false;
    for (size_t i = 0; i < count; i++) {
        const struct compute_pid *entry = find_pid(pids, samples[i].vmid);
        if (!is_alive(entry) && !scanned) {
            forget_ended(pids);
            scan_processes(pids);
            scanned = true;
            entry = find_pid(pids, samples[i].vmid);
        }
        if (entry == NULL)
            continue;
        samples[i].process = entry->process;
        samples[i].stalls = compute_stalls_read_vm(entry->process.pid);
    }
}

int64_t compute_guest_pid(uint32_t vmid)
{
    struct compute_pids pids = {0};
    scan_processes(&pids);
    const struct compute_pid *entry = find_pid(&pids, vmid);
    const int64_t pid = entry != NULL ? (int64_t)entry->process.pid : 0;
    compute_pids_done(&pids);
    return pid;
}

uint64_t compute_guest_io_bytes(uint32_t vmid)
{
    char path[48];
    char text[512] = "";
    (void)snprintf(path, sizeof path, "/proc/%" PRId64 "/io", compute_guest_pid(vmid));
    (void)atl_fs_read_text(path, text, sizeof text, &(const struct atl_fs_read_options){.truncate = true},
                           NULL);
    static const char *const keys[] = {"rchar:", "wchar:", "\nread_bytes:", "\nwrite_bytes:"};
    uint64_t total = 0;
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        const char *line = strstr(text, keys[i]);
        total += line != NULL ? strtoull(line + strlen(keys[i]), NULL, 10) : 0;
    }
    return total >> 16 << 16; /* an idle event loop reads a few bytes too */
}

bool compute_kill_guest(uint32_t vmid, int timeout_ms)
{
    struct compute_pids pids = {0};
    bool ended = false;
    scan_processes(&pids);
    const struct compute_pid *entry = find_pid(&pids, vmid);
    int process = entry != NULL ? (int)syscall(SYS_pidfd_open, (pid_t)entry->process.pid, 0) : -1;
    if (process >= 0 && guest_of(entry->process.pid) == vmid) { /* the pid may have been reused */
        struct pollfd end = {.fd = process, .events = POLLIN};
        (void)syscall(SYS_pidfd_send_signal, process, SIGKILL, NULL, 0); /* may have exited already */
        ended = poll(&end, 1, timeout_ms) > 0;
    }
    if (process >= 0)
        (void)close(process);
    compute_pids_done(&pids);
    return ended;
}
