/*
 * Detects parameters that a newer node sends to an older one. The older node rejects the request and reports
 * the field numbers, and the newer node translates them to names. A rolling upgrade therefore never drops a
 * parameter silently.
 */
#ifndef ATL_PURE_NEWER_H
#define ATL_PURE_NEWER_H

#include "pure/codec/contract.h"

constexpr int ATL_NEWER_MAX = 64;

/*
 * Finds the first unknown field in the message or its nested messages. "#7.900" is field 900 of the message
 * in field 7. Returns false if all fields are known.
 */
bool atl_newer_find(const ProtobufCMessage *message, char ret_path[ATL_NEWER_MAX]);

/*
 * Translates such a path to a parameter name, such as "net[n].queues". Returns false and leaves ret_name
 * unchanged if the path is invalid or unknown here too.
 */
bool atl_newer_name(const struct atl_message *table, const char *path, char ret_name[ATL_NEWER_MAX]);

#endif
