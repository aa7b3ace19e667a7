/* Reads and writes a container's configuration file, including snapshots and pending changes. */
#include "core/ct/doc.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/env.h"
#include "core/ct/update.h"
#include "pure/base/text.h"

static const struct atl_message *const file_table = &atl_msg_lxc_v1_File;
static const struct atl_message *const config_table = &atl_msg_lxc_v1_Config;

bool compute_ct_pending_name(const char *name)
{
    return strcmp(name, "pve:pending") == 0 || strcmp(name, "PENDING") == 0;
}

/* Ensures that config and state exist, so that callers need no NULL checks. */
static void add_missing_messages(Atoll__Lxc__V1__File *file, struct atl_arena *arena)
{
    if (file->config == NULL) {
        file->config = pb_lxc_config_new(arena);
    }
    if (file->state == NULL) {
        file->state = pb_lxc_state_new(arena);
    }
}

Atoll__Lxc__V1__File *compute_ct_file_new(struct atl_arena *arena)
{
    auto file = pb_lxc_file_new(arena);
    add_missing_messages(file, arena);
    return file;
}

/* Proxmox VE stores `env` as one raw line for each variable. */
static void read_runtime_variables(struct atl_section *section, struct atl_arena *arena)
{
    Atoll__Lxc__V1__Config *config = ((Atoll__Lxc__V1__File *)section->message)->config;
    size_t kept = 0;
    for (size_t i = 0; i < section->unknown_count; i++) {
        const struct atl_line line = section->unknown[i];
        if (strcmp(line.key, "lxc.environment.runtime") == 0 && strchr(line.value, '=') != NULL)
            config->env = compute_ct_env_merge(config->env, line.value, arena);
        else
            section->unknown[kept++] = line;
    }
    section->unknown_count = kept;
}

enum atl_code compute_ct_doc_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct compute_ct_doc *ret_doc, struct atl_error *err)
{
    struct compute_ct_doc doc = {.arena = arena};
    struct atl_errors errors = {0};
    enum atl_code code =
        atl_guest_decode(file_table, text, length, arena, &doc.sections, &doc.count, &errors);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "cannot parse the container configuration: %s",
                        errors.count > 0 ? errors.items[0].text : "the file is damaged");
    if (doc.count == 0) {
        compute_ct_doc_new(NULL, arena, &doc);
    }
    for (size_t i = 0; i < doc.count; i++) {
        Atoll__Lxc__V1__File *file = (Atoll__Lxc__V1__File *)doc.sections[i].message;
        add_missing_messages(file, arena);
        read_runtime_variables(&doc.sections[i], arena);
        const char *root = file->config->rootfs != NULL ? file->config->rootfs->volume : NULL;
        if (root != NULL && root[strspn(root, "0123456789.")] == '\0') /* only a request may give a size */
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "cannot parse the container configuration: rootfs: '%s' is not a volume", root);
    }
    doc.now = (Atoll__Lxc__V1__File *)doc.sections[0].message;
    for (size_t i = 1; i < doc.count; i++) {
        if (!compute_ct_pending_name(doc.sections[i].name))
            continue;
        doc.pending = (Atoll__Lxc__V1__File *)doc.sections[i].message;
        doc.pending_delete = atl_section_remove(&doc.sections[i], "delete");
    }
    atl_digest(text, length, doc.digest);
    *ret_doc = doc;
    return ATL_OK;
}

void compute_ct_doc_new(Atoll__Lxc__V1__Config *config, struct atl_arena *arena,
                        struct compute_ct_doc *ret_doc)
{
    struct compute_ct_doc doc = {.arena = arena};
    doc.sections = atl_arena_new(arena, struct atl_section);
    doc.count = 1;
    doc.now = compute_ct_file_new(arena);
    if (config != NULL)
        doc.now->config = config;
    compute_ct_drop_empty(doc.now->config, arena);
    doc.sections[0] = (struct atl_section){.name = "", .message = &doc.now->base};
    *ret_doc = doc;
}

/* Builds the pending section and keeps lines from newer versions. Its message is NULL if it is empty. */
static struct atl_section build_pending_section(const struct compute_ct_doc *doc)
{
    struct atl_section section = {.name = NULL};
    struct atl_param *params = NULL;
    size_t count = 0;
    for (size_t i = 1; i < doc->count; i++)
        if (compute_ct_pending_name(doc->sections[i].name))
            section = doc->sections[i];
    if (doc->pending != NULL)
        atl_params_encode(config_table, &doc->pending->config->base, doc->arena, &params, &count);
    if (doc->pending_delete != NULL && doc->pending_delete[0] != '\0')
        atl_section_add(&section, "delete", doc->pending_delete, doc->arena);
    section.name = "pve:pending";
    section.message = doc->pending != NULL ? &doc->pending->base : &compute_ct_file_new(doc->arena)->base;
    if (count == 0 && section.unknown_count == 0)
        section.message = NULL;
    return section;
}

void compute_ct_doc_write(struct compute_ct_doc *doc, struct atl_buf *out)
{
    struct atl_section *sections = atl_arena_array(doc->arena, struct atl_section, doc->count + 1);
    const struct atl_section pending = build_pending_section(doc);
    size_t count = 0;
    sections[count++] = doc->sections[0];
    sections[0].message = &doc->now->base;
    if (pending.message != NULL)
        sections[count++] = pending; /* directly after the current configuration */
    for (size_t i = 1; i < doc->count; i++)
        if (!compute_ct_pending_name(doc->sections[i].name))
            sections[count++] = doc->sections[i];
    size_t before = out->length;
    atl_guest_encode(file_table, sections, count, out);
    atl_digest(out->data + before, out->length - before, doc->digest);
}

size_t compute_ct_doc_raw(const struct compute_ct_doc *doc, const struct atl_line **ret_lines)
{
    struct atl_line *lines = atl_arena_array(doc->arena, struct atl_line, doc->sections[0].unknown_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < doc->sections[0].unknown_count; i++)
        if (atl_text_begins(doc->sections[0].unknown[i].key, "lxc."))
            lines[count++] = doc->sections[0].unknown[i];
    *ret_lines = lines;
    return count;
}

Atoll__Lxc__V1__File *compute_ct_doc_section(const struct compute_ct_doc *doc, const char *name)
{
    for (size_t i = 1; i < doc->count; i++)
        if (strcmp(doc->sections[i].name, name) == 0 && !compute_ct_pending_name(name))
            return (Atoll__Lxc__V1__File *)doc->sections[i].message;
    return NULL;
}

const char *compute_ct_doc_lock(const struct compute_ct_doc *doc)
{
    const char *lock = doc->now->state->lock;
    return lock != NULL && lock[0] != '\0' ? lock : NULL;
}

void compute_ct_doc_set_lock(struct compute_ct_doc *doc, const char *lock)
{
    doc->now->state->lock = atl_arena_copy_text(doc->arena, lock);
    doc->now->journal = NULL; /* it belongs to the previous lock */
}

Atoll__Lxc__V1__Config *compute_ct_doc_desired(const struct compute_ct_doc *doc)
{
    auto config = pb_lxc_config_new(doc->arena);
    atl_message_merge(config_table, &config->base, &doc->now->config->base, doc->arena);
    char name[COMPUTE_CT_NAME];
    for (const char *at = doc->pending_delete; compute_ct_next_name(&at, name);)
        (void)atl_message_clear(config_table, &config->base, name); /* may be unset */
    if (doc->pending != NULL)
        atl_message_merge(config_table, &config->base, &doc->pending->config->base, doc->arena);
    return config;
}

static Atoll__Lxc__V1__PendingEntry *new_pending_row(struct atl_arena *arena, const char *key)
{
    auto entry = pb_lxc_pending_entry_new(arena);
    entry->key = atl_arena_strdup(arena, key);
    return entry;
}

static bool is_pending_delete(const struct compute_ct_doc *doc, const char *key)
{
    char name[COMPUTE_CT_NAME];
    for (const char *at = doc->pending_delete; compute_ct_next_name(&at, name);)
        if (strcmp(name, key) == 0)
            return true;
    return false;
}

void compute_ct_doc_rows(const struct compute_ct_doc *doc, Atoll__Lxc__V1__GetPendingReply *reply)
{
    struct atl_arena *arena = doc->arena;
    struct atl_param *now = NULL;
    struct atl_param *pending_params = NULL;
    size_t now_count = 0;
    size_t pending_count = 0;
    atl_params_encode(config_table, &doc->now->config->base, arena, &now, &now_count);
    if (doc->pending != NULL)
        atl_params_encode(config_table, &doc->pending->config->base, arena, &pending_params, &pending_count);
    reply->entry = atl_arena_array(arena, Atoll__Lxc__V1__PendingEntry *, now_count + pending_count + 1);
    for (size_t i = 0; i < now_count; i++) {
        Atoll__Lxc__V1__PendingEntry *entry = new_pending_row(arena, now[i].name);
        entry->value = atl_arena_strdup(arena, now[i].value);
        if (is_pending_delete(doc, now[i].name)) {
            pb_lxc_pending_entry_set_delete(entry, 1);
        }
        for (size_t j = 0; j < pending_count; j++)
            if (strcmp(pending_params[j].name, now[i].name) == 0)
                entry->pending = atl_arena_strdup(arena, pending_params[j].value);
        reply->entry[reply->n_entry++] = entry;
    }
    for (size_t j = 0; j < pending_count; j++) {
        bool known = false;
        for (size_t i = 0; i < now_count; i++)
            known = known || strcmp(pending_params[j].name, now[i].name) == 0;
        if (known)
            continue;
        Atoll__Lxc__V1__PendingEntry *entry = new_pending_row(arena, pending_params[j].name);
        entry->pending = atl_arena_strdup(arena, pending_params[j].value);
        reply->entry[reply->n_entry++] = entry;
    }
}
