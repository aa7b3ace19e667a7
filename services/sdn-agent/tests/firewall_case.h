/* Compiles a case for a made-up node. In a case, a line "== PATH" starts each file. */
#ifndef SDN_TESTS_FIREWALL_CASE_H
#define SDN_TESTS_FIREWALL_CASE_H

#include "core/firewall/objects.h"

struct atl_fw_file *firewall_case_file(const char *text, const char *path, struct atl_arena *arena);
struct sdn_fw_input *firewall_case_input(const char *text, struct atl_arena *arena);
/* The objects of the node, of guest 100 with two interfaces, and of the vnet lab. */
struct sdn_fw_objects firewall_case_compile(const char *text, struct atl_arena *arena);

#endif
