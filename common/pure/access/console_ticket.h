/*
 * Console tickets are random, and only the agent that issued one knows what it stands for. A ticket ends with
 * a dot and the name of that node in hexadecimal, because SPICE clients treat it as a host name.
 */
#ifndef ATL_PURE_CONSOLE_TICKET_H
#define ATL_PURE_CONSOLE_TICKET_H

#include "pure/base/arena.h"

constexpr int ATL_CONSOLE_TICKET_RANDOM = 24;
constexpr int ATL_CONSOLE_NODE_MAX = 128;

char *atl_console_ticket_create(const char *prefix, const uint8_t random[ATL_CONSOLE_TICKET_RANDOM],
                                const char *node, struct atl_arena *arena);
/* Finds the node that issued a ticket. Returns false if the text does not end with a valid name. */
bool atl_console_ticket_node(const char *ticket, char ret_node[ATL_CONSOLE_NODE_MAX]);

#endif
