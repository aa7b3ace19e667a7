/* A request to the backup server, in HTTP/1.1 or HTTP/2: its head, its credentials and its parameters. */
#ifndef BACKUP_CORE_STORE_REQUEST_H
#define BACKUP_CORE_STORE_REQUEST_H

#include "backup/format/key.h"
#include "http/core/head.h"
#include "pure/base/arena.h"

constexpr int BACKUP_PARAMS_BYTES_MAX = 2 << 20;

struct json_object;

/* An embedded value. All zero is an empty request. The texts live in the arena and may be NULL. */
struct backup_request {
    struct atl_arena arena;
    const char *method;
    const char *path; /* decoded, without leading slashes */
    const char *query;
    const char *content_type;
    const char *upgrade;
    const char *token; /* "admin@pve!ci=SECRET" */
    const char *ticket;
    const char *csrf;
    uint64_t content_length;
    struct json_object *params;
    struct atl_error fault; /* the first fault that a backup_param_ function found */
};

void backup_request_done(struct backup_request *request);

/* Copies the target and the credentials from a head. Errors: INVALID, UNIMPLEMENTED. */
enum atl_code backup_request_read_head(struct backup_request *request, const struct atl_http_head *head,
                                       struct atl_error *err);
/* Merges the query with a form or JSON body. `body` is NULL if it holds data. Errors: INVALID, LIMIT. */
enum atl_code backup_request_read_params(struct backup_request *request, const struct atl_buf *body,
                                         struct atl_error *err);

/*
 * These functions return the fallback for a missing or invalid parameter. They record a fault for an invalid
 * one; the `need` functions also do so for a missing one. Call backup_params_check() before using the values.
 */
const char *backup_param_text(struct backup_request *request, const char *name, const char *fallback);
uint64_t backup_param_number(struct backup_request *request, const char *name, uint64_t fallback);
bool backup_param_flag(struct backup_request *request, const char *name, bool fallback);
const char *backup_param_need_text(struct backup_request *request, const char *name);
uint64_t backup_param_need_number(struct backup_request *request, const char *name);
struct atl_pbs_digest backup_param_need_digest(struct backup_request *request, const char *name);
const char *backup_param_namespace(struct backup_request *request, const char *name); /* "" if missing */
unsigned int backup_param_depth(struct backup_request *request); /* max-depth; all levels if missing */
/* Joins the values of a list with blanks. Returns NULL if it is missing. */
const char *backup_param_words(struct backup_request *request, const char *name);
enum atl_code backup_params_check(const struct backup_request *request, struct atl_error *err);

int backup_status_of(enum atl_code code);

#endif
