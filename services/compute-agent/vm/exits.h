/*
 * The last results of programs that ran in guests. A guest agent reports a result only once, but
 * `qm guest exec` reads it, and a script may then ask for it again.
 */
#ifndef COMPUTE_VM_EXITS_H
#define COMPUTE_VM_EXITS_H

#include "vm/vm.h"

/* Keeps a copy of the agent's answer. The oldest results go when there are too many, or too large ones. */
void compute_vm_exits_add(struct compute_vm_module *qemu, uint32_t vmid, int64_t pid, const char *json);
/* Returns the answer (borrowed), or NULL. The results of an earlier run of the VM do not count. */
const char *compute_vm_exits_find(const struct compute_vm_module *qemu, uint32_t vmid, int64_t pid);
void compute_vm_exits_free(struct compute_vm_module *qemu);

#endif
