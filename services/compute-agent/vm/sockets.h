/* Unix sockets between a worker, QEMU and the servers of disks. */
#ifndef COMPUTE_VM_SOCKETS_H
#define COMPUTE_VM_SOCKETS_H

/* These return a descriptor, or -1 with errno. Only root can connect to a new socket. */
int compute_vm_socket_listen(const char *path);
int compute_vm_socket_connect(const char *path);

#endif
