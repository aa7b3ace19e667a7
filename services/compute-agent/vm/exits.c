/* Keeps the last results of programs that ran in guests; see exits.h. */
#include "vm/exits.h"

#include <stdlib.h>
#include <string.h>

constexpr int EXITS_MAX = 64;
constexpr int BYTES_MAX = 4 << 20;

struct compute_vm_exit {
    struct compute_vm_exit *next; /* older */
    uint32_t vmid;
    int64_t qemu_pid;
    int64_t pid;
    size_t size;
    char *json;
};

static int64_t qemu_pid_of(const struct compute_vm_module *qemu, uint32_t vmid)
{
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    return vm != NULL ? (int64_t)vm->sample.process.pid : -1;
}

static void free_from(struct compute_vm_exit **link)
{
    while (*link != NULL) {
        struct compute_vm_exit *entry = *link;
        *link = entry->next;
        free(entry->json);
        free(entry);
    }
}

void compute_vm_exits_add(struct compute_vm_module *qemu, uint32_t vmid, int64_t pid, const char *json)
{
    struct compute_vm_exit *entry = atl_new0(struct compute_vm_exit);
    *entry = (struct compute_vm_exit){.next = qemu->exits,
                                      .vmid = vmid,
                                      .qemu_pid = qemu_pid_of(qemu, vmid),
                                      .pid = pid,
                                      .size = strlen(json),
                                      .json = atl_strdup(json)};
    qemu->exits = entry;
    size_t bytes = entry->size;
    for (size_t count = 1; entry->next != NULL && count < EXITS_MAX && bytes + entry->next->size <= BYTES_MAX;
         count++) {
        entry = entry->next;
        bytes += entry->size;
    }
    free_from(&entry->next);
}

const char *compute_vm_exits_find(const struct compute_vm_module *qemu, uint32_t vmid, int64_t pid)
{
    const int64_t qemu_pid = qemu_pid_of(qemu, vmid);
    for (const struct compute_vm_exit *entry = qemu->exits; entry != NULL; entry = entry->next)
        if (entry->vmid == vmid && entry->pid == pid && entry->qemu_pid == qemu_pid && qemu_pid > 0)
            return entry->json;
    return NULL;
}

void compute_vm_exits_free(struct compute_vm_module *qemu)
{
    free_from(&qemu->exits);
}
