/* Imports realms, users, tokens, groups, roles, pools and permissions. A user of this cluster keeps its
 * login. */
#include <openssl/sha.h>
#include <stdlib.h>

#include "atoll/access/v1/factors.msg.h"
#include "core/identity/factors.h"
#include "core/migrations/old_realms.h"
#include "core/pve/planner.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/storage/storage_map.h"

#define USERS "user.cfg"

/* priv/shadow.cfg or priv/token.cfg. */
struct secrets {
    const char *path;
    const char *separators;
    struct atl_map theirs; /* the secret of each name */
    struct atl_map added;  /* the new line of each name, or "" */
};

struct merger {
    struct importer_import *import;
    struct atl_acl *ours;
    const struct atl_acl *theirs;
    struct atl_map numbers; /* the line number of "user:ID" and so on */
    struct atl_map factors;
    struct atl_map pool_of; /* the guests that are in a pool here */
    const struct config_doc *realms;
    struct secrets passwords;
    struct secrets tokens;
    bool has_own_guests;
    bool is_changed;
};

static void index_lines(struct merger *merger, char *rest)
{
    struct atl_arena *arena = merger->import->arena;
    for (uint32_t number = 1; rest != NULL; number++) {
        char *line = strsep(&rest, "\n");
        const char *kind = atl_text_lower(atl_text_trim(strsep(&line, ":")));
        if (strcmp(kind, "acl") == 0)
            (void)strsep(&line, ":");
        if (line == NULL)
            continue;
        const char *id = atl_text_trim(strsep(&line, ":"));
        uint32_t *copy = atl_arena_copy(arena, &number, sizeof number);
        atl_map_put(&merger->numbers, atl_arena_format(arena, "%s:%s", kind, id), copy, arena);
        char *subjects = strcmp(kind, "acl") == 0 ? strsep(&line, ":") : NULL;
        for (const char *name; subjects != NULL && (name = atl_text_item(&subjects, ",;")) != NULL;)
            atl_map_put(&merger->numbers,
                        atl_arena_format(arena, "acl:%.300s %s", id, name + (name[0] == '@')), copy, arena);
    }
}

static uint32_t line_of(const struct merger *merger, const char *kind, const char *id)
{
    const uint32_t *number =
        atl_map_get(&merger->numbers, atl_arena_format(merger->import->arena, "%s:%s", kind, id));
    return number != NULL ? *number : 0;
}

static void note(struct merger *merger, enum importer_level level, const char *kind, const char *id,
                 const char *text)
{
    importer_focus(merger->import, USERS);
    importer_note(merger->import, level, line_of(merger, kind, id), "%s '%s'%s", kind, id, text);
    merger->is_changed = merger->is_changed || level == IMPORTER_ADD;
}

/* --- secrets --- */

static void read_secrets(struct merger *merger, struct secrets *secrets)
{
    struct importer_import *import = merger->import;
    char *rest = importer_text(import, importer_take(import, secrets->path));
    for (uint32_t number = 1; rest != NULL; number++) {
        char *line = strsep(&rest, "\n");
        const char *name = atl_text_item(&line, secrets->separators);
        char *secret = atl_text_item(&line, secrets->separators);
        if (name == NULL || name[0] == '#')
            continue;
        if (secrets == &merger->passwords && atl_acl_user(merger->theirs, name) == NULL)
            name = atl_arena_format(import->arena, "%s@pve", name);
        if (secret != NULL &&
            (atl_acl_user(merger->theirs, name) != NULL || atl_acl_token(merger->theirs, name) != NULL))
            atl_map_put(&secrets->theirs, name, secret, import->arena);
        else
            importer_note(import, IMPORTER_WARNING, number,
                          "the line is left out: it is not the secret of an entry in " USERS);
    }
}

/*
 * Writes the secrets of the imported accounts. It removes old lines with their names, so that the secret of
 * an earlier account cannot log in to the imported one.
 */
static void write_secrets(struct importer_import *import, const struct secrets *secrets)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct config_file *file = config_tree_get(import->in.tree, secrets->path);
    char *rest = file != NULL ? atl_arena_strdup(import->arena, (const char *)file->bytes) : NULL;
    while (rest != NULL && *rest != '\0') {
        const char *line = strsep(&rest, "\n");
        if (atl_map_get(&secrets->added, atl_arena_strndup(import->arena, line, strcspn(line, ": "))) == NULL)
            atl_buf_printf(&out, "%s\n", line);
    }

    for (size_t i = 0; i < secrets->added.count; i++)
        atl_buf_text(&out, secrets->added.items[i].value);
    if (secrets->added.count > 0)
        importer_put_text(import, secrets->path, out.length > 0 ? out.data : NULL);
}

/* --- users and tokens --- */

static void add_password(struct merger *merger, const char *id)
{
    struct atl_arena *arena = merger->import->arena;
    const char *hash = atl_map_get(&merger->passwords.theirs, id);
    const char *name = atl_arena_strndup(arena, id, strlen(id) - strlen("@pve"));
    if (hash == NULL || hash[0] != '$')
        note(merger, IMPORTER_WARNING, "user", id, " has no usable password in priv/shadow.cfg");
    atl_map_put(&merger->passwords.added, name,
                hash != NULL ? atl_arena_format(arena, "%s:%s:\n", name, hash) : atl_arena_strdup(arena, ""),
                arena);
}

/*
 * Imports the user's second factors, and returns the field `keys` of user.cfg. That field stays set even if
 * no factor is usable, so that the password alone never suffices.
 */
static const char *add_factors(struct merger *merger, const struct atl_user *user,
                               const struct importer_source_file *own)
{
    struct importer_import *import = merger->import;
    const char *path = config_factors_path(user->id, import->arena);
    if (own != NULL) {
        importer_put(import, path, own->bytes, own->size);
        return user->keys;
    }

    Atoll__Access__V1__StoredFactors *factors = atl_map_get(&merger->factors, user->id);
    if (factors == NULL && user->keys[0] == '\0')
        return "";

    if (factors == NULL)
        factors = pb_access_stored_factors_new(import->arena);
    importer_add_old_keys(
        import, factors, user->keys,
        config_entry_get(config_doc_find(merger->realms, strrchr(user->id, '@') + 1), "tfa"));

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    config_factors_write(factors, &text);
    importer_put_text(import, path, factors->n_factor > 0 ? text.data : NULL);
    if (config_factors_usable(factors, NULL))
        return CONFIG_KEYS_PRESENT;

    note(merger, IMPORTER_WARNING, "user", user->id,
         " needs a second factor and has no usable one; an administrator can create recovery keys");
    return CONFIG_KEYS_REQUIRED;
}

/*
 * Fills an existing user's empty address, names and comment from the source. This matters for root@pam: the
 * default notifications go to its address, which a new node lacks.
 */
static void fill_empty_fields(struct merger *merger, const struct atl_user *theirs)
{
    struct atl_user *ours = atl_acl_add_user(merger->ours, theirs->id);
    const struct {
        const char *name;
        const char **ours;
        const char *theirs;
    } fields[] = {{"email address", &ours->email, theirs->email},
                  {"first name", &ours->firstname, theirs->firstname},
                  {"last name", &ours->lastname, theirs->lastname},
                  {"comment", &ours->comment, theirs->comment}};
    for (size_t i = 0; i < ATL_COUNT(fields); i++) {
        if ((*fields[i].ours)[0] != '\0' || fields[i].theirs[0] == '\0')
            continue;
        *fields[i].ours = fields[i].theirs;
        note(merger, IMPORTER_ADD, "user", theirs->id,
             atl_arena_format(merger->import->arena, " gets the %s of the source", fields[i].name));
    }
}

static void merge_user(struct merger *merger, const struct atl_user *user)
{
    struct importer_import *import = merger->import;
    const struct importer_source_file *own =
        importer_take(import, config_factors_path(user->id, import->arena));
    const struct atl_user *old = atl_acl_user(merger->ours, user->id);
    if (old != NULL) {
        fill_empty_fields(merger, user);
        const bool is_same = old->stamp == user->stamp && old->enabled == user->enabled &&
                             old->expire == user->expire && atl_text_is(old->email, user->email) &&
                             (old->keys[0] != '\0' || user->keys[0] == '\0');
        note(merger, is_same ? IMPORTER_KEEP : IMPORTER_WARNING, "user", user->id,
             is_same ? ", with the login that it has here"
                     : " exists here; it keeps its settings, password and factors, and gains the tokens and "
                       "permissions of the source");
        return;
    }

    struct atl_user *added = atl_acl_add_user(merger->ours, user->id);
    *added = *user;
    added->keys = add_factors(merger, user, own);
    if (atl_text_ends(user->id, "@pve"))
        add_password(merger, user->id);
    note(merger, IMPORTER_ADD, "user", user->id, added->keys[0] != '\0' ? ", with a second factor" : "");
    if (atl_text_ends(user->id, "@pam") && strcmp(user->id, "root@pam") != 0)
        note(merger, IMPORTER_WARNING, "user", user->id,
             " needs a Linux account on each node; the import creates none");
}

/* Returns the hash of a token's secret. Proxmox VE stores the secret itself, and Atoll only its hash. */
static const char *hash_token(const struct importer_import *import, const char *id, const char *secret)
{
    ATL_BUF_AT_EXIT struct atl_buf seed = {0};
    uint8_t salt[SHA256_DIGEST_LENGTH];
    if (atl_text_after(secret, "sha256:") != NULL)
        return secret;
    atl_buf_add(&seed, import->in.random, sizeof import->in.random);
    atl_buf_text(&seed, id);
    return atl_token_hash(secret, SHA256((const uint8_t *)seed.data, seed.length, salt), import->arena);
}

static void merge_token(struct merger *merger, const struct atl_token *token)
{
    struct atl_arena *arena = merger->import->arena;
    const char *secret = atl_map_get(&merger->tokens.theirs, token->id);
    const struct atl_token *old = atl_acl_token(merger->ours, token->id);
    if (old != NULL) {
        note(merger, old->stamp == token->stamp ? IMPORTER_KEEP : IMPORTER_WARNING, "token", token->id,
             " keeps the secret that it has here");
        return;
    }

    *atl_acl_add_token(merger->ours, token->id) = *token;
    atl_map_put(&merger->tokens.added, token->id,
                secret != NULL ? atl_arena_format(arena, "%s %s\n", token->id,
                                                  hash_token(merger->import, token->id, secret))
                               : atl_arena_strdup(arena, ""),
                arena);
    note(merger, IMPORTER_ADD, "token", token->id, "");
    if (secret == NULL)
        note(merger, IMPORTER_WARNING, "token", token->id,
             " has no secret in priv/token.cfg; generate a new one");
}

/* --- groups, roles, pools and rules --- */

static void merge_group(struct merger *merger, const struct atl_group *group)
{
    const bool is_new = atl_acl_group(merger->ours, group->id) == NULL;
    struct atl_group *ours = atl_acl_add_group(merger->ours, group->id);
    const size_t count = ours->members.count;
    for (size_t i = 0; i < group->members.count; i++)
        if (atl_acl_user(merger->theirs, group->members.items[i]) != NULL ||
            strcmp(group->members.items[i], "root@pam") == 0)
            atl_list_add(&ours->members, group->members.items[i], merger->import->arena);

    if (is_new)
        ours->comment = group->comment;
    note(merger, is_new || ours->members.count > count ? IMPORTER_ADD : IMPORTER_KEEP, "group", group->id,
         "");
}

static void merge_role(struct merger *merger, struct atl_role *role)
{
    const bool is_old = atl_list_has(&role->privs, "VM.Monitor");
    const struct atl_role *ours = atl_acl_role(merger->ours, role->id);
    if (is_old) {
        atl_list_remove(&role->privs, "VM.Monitor");
        atl_list_add(&role->privs, "VM.GuestAgent.Unrestricted", merger->import->arena);
    }
    if (ours != NULL) {
        const bool is_same = strcmp(atl_list_to_text(&ours->privs, merger->import->arena),
                                    atl_list_to_text(&role->privs, merger->import->arena)) == 0;
        note(merger, is_same ? IMPORTER_KEEP : IMPORTER_WARNING, "role", role->id,
             is_same ? "" : " has other privileges here, and the imported permissions grant those");
        return;
    }

    *atl_acl_add_role(merger->ours, role->id) = *role;
    note(merger, IMPORTER_ADD, "role", role->id, "");
    if (is_old)
        note(merger, IMPORTER_CHANGE, "role", role->id,
             ": VM.Monitor becomes VM.GuestAgent.Unrestricted; the QEMU monitor needs Sys.Audit");
}

static void merge_pool(struct merger *merger, const struct atl_pool *pool)
{
    struct importer_import *import = merger->import;
    const bool is_new = atl_acl_pool(merger->ours, pool->id) == NULL;
    struct atl_pool *ours = atl_acl_add_pool(merger->ours, pool->id);
    const size_t count = ours->guests.count + ours->storages.count;
    if (is_new)
        ours->comment = pool->comment;

    for (size_t i = 0; i < pool->guests.count; i++) {
        const char *vmid = pool->guests.items[i];
        struct importer_guest *guest = atl_map_get(&import->guests, vmid);
        if (atl_map_get(&merger->pool_of, vmid) != NULL)
            continue;
        atl_map_put(&merger->pool_of, vmid, merger, import->arena);
        if (importer_has_guest(import, vmid))
            atl_list_add(&ours->guests, vmid, import->arena);
        else if (guest != NULL && guest->fate == IMPORTER_GUEST_NEW)
            guest->pool = pool->id; /* it joins when it moves */
        else
            note(merger, IMPORTER_SKIP, "pool", pool->id,
                 atl_arena_format(import->arena, ": guest %s is not imported", vmid));
    }

    for (size_t i = 0; i < pool->storages.count; i++)
        atl_list_add(&ours->storages, importer_storage_id(import, pool->storages.items[i]), import->arena);
    note(merger, is_new || ours->guests.count + ours->storages.count > count ? IMPORTER_ADD : IMPORTER_KEEP,
         "pool", pool->id, "");
}

/*
 * Maps the path /sdn/zones/ZONE/BRIDGE[/TAG], so that its permissions follow the guests to their new bridge
 * or vnet.
 */
static const char *map_bridge_path(const struct importer_import *import, const char *path)
{
    char *tag = atl_arena_strdup(import->arena, path + strlen("/sdn/zones/"));
    (void)strsep(&tag, "/");
    const char *old = strsep(&tag, "/");
    if (old == NULL)
        return path;

    const char *bridge = atl_storage_map(import->in.request->bridge_map, old, import->arena);
    if (strcmp(bridge, old) == 0)
        return path;

    const char *zone = config_entry_get(config_doc_find(import->vnets, bridge), "zone");
    return atl_arena_format(import->arena, "/sdn/zones/%s/%s%s%s", zone ?: "localnetwork", bridge,
                            tag != NULL ? "/" : "", tag ?: "");
}

/*
 * Maps the path of a permission to this cluster. Returns NULL for a guest that is not imported, because
 * another guest may get its id.
 */
static const char *map_path(struct importer_import *import, const char *path)
{
    const char *vmid = atl_text_after(path, "/vms/");
    const char *node = atl_text_after(path, "/nodes/");
    const char *storage = atl_text_after(path, "/storage/");
    if (node != NULL)
        return atl_arena_format(import->arena, "/nodes/%s", importer_node(import, node));
    if (storage != NULL)
        return atl_arena_format(import->arena, "/storage/%s", importer_storage_id(import, storage));
    if (atl_text_after(path, "/sdn/zones/") != NULL)
        return map_bridge_path(import, path);
    return vmid == NULL || importer_has_guest(import, vmid) ? path : NULL;
}

static bool has_own_guests(const struct importer_import *import)
{
    for (size_t i = 0; i < import->in.tree->guest_count; i++) {
        const uint32_t vmid = config_guest_path(import->in.tree->guests[i].file->path).vmid;
        if (!importer_has_guest(import, atl_arena_format(import->arena, "%" PRIu32, vmid)))
            return true;
    }
    return false;
}

static void merge_rule(struct merger *merger, const struct atl_rule *old)
{
    struct importer_import *import = merger->import;
    const uint32_t line =
        line_of(merger, "acl", atl_arena_format(import->arena, "%s %s", old->path, old->subject));
    struct atl_rule rule = *old;
    rule.path = map_path(import, old->path);
    if (rule.path == NULL) {
        importer_note(import, IMPORTER_SKIP, line, "%s for '%s' on %s: the guest is not imported", old->role,
                      old->subject, old->path);
        return;
    }

    const bool exists = importer_has_rule(merger->ours, &rule);
    if (!exists)
        atl_acl_add_rule(merger->ours, &rule);
    merger->is_changed = merger->is_changed || !exists;
    importer_note(import, exists ? IMPORTER_KEEP : IMPORTER_ADD, line, "%s for '%s' on %s", rule.role,
                  rule.subject, rule.path);
    if (!exists && merger->has_own_guests && rule.propagate && config_words_have("/ /vms /pool", rule.path))
        importer_note(import, IMPORTER_WARNING, line,
                      "%s for '%s' on %s also applies to the guests that this cluster already has", rule.role,
                      rule.subject, rule.path);
}

static void merge_entries(struct merger *merger)
{
    const struct atl_acl *theirs = merger->theirs;
    for (size_t i = 0; i < merger->ours->pool_count; i++)
        for (size_t k = 0; k < merger->ours->pools[i].guests.count; k++)
            atl_map_put(&merger->pool_of, merger->ours->pools[i].guests.items[k], merger,
                        merger->import->arena);

    importer_check_sharing(merger->import, merger->ours, theirs);
    for (size_t i = 0; i < theirs->user_count; i++)
        merge_user(merger, &theirs->users[i]);
    for (size_t i = 0; i < theirs->token_count; i++)
        merge_token(merger, &theirs->tokens[i]);
    for (size_t i = 0; i < theirs->group_count; i++)
        merge_group(merger, &theirs->groups[i]);
    for (size_t i = 0; i < theirs->role_count; i++)
        merge_role(merger, &theirs->roles[i]);
    for (size_t i = 0; i < theirs->pool_count; i++)
        merge_pool(merger, &theirs->pools[i]);
    importer_focus(merger->import, USERS);
    for (size_t i = 0; i < theirs->rule_count; i++)
        merge_rule(merger, &theirs->rules[i]);
}

/* --- recipients --- */

static bool has_address(const struct merger *merger, const char *users)
{
    const struct atl_list ids = atl_list_from_text(users, merger->import->arena);
    for (size_t i = 0; i < ids.count; i++) {
        const struct atl_user *user = atl_acl_user(merger->ours, ids.items[i]);
        if (user != NULL && user->email[0] != '\0')
            return true;
    }
    return false;
}

static bool has_recipient(const struct merger *merger, const struct config_entry *target)
{
    for (size_t i = 0; i < target->count; i++)
        if (strcmp(target->lines[i].key, "mailto") == 0 ||
            (strcmp(target->lines[i].key, "mailto-user") == 0 && has_address(merger, target->lines[i].value)))
            return true;
    return false;
}

static void warn_about_target(struct importer_import *import, const char *name, const char *users)
{
    importer_note(
        import, IMPORTER_WARNING, 0,
        "notification target '%s' has no recipient with an email address, so a failed backup may go "
        "unnoticed; give %s an address",
        name, users);
}

/*
 * Warns about mail targets without a recipient. That includes the built-in target mail-to-root, which exists
 * unless the file has an entry of that name.
 */
static void check_recipients(const struct merger *merger)
{
    struct importer_import *import = merger->import;
    const struct config_doc *doc = config_doc_load(import->in.tree, "notifications.cfg", import->arena);
    importer_focus(import, USERS);
    if (config_doc_find(doc, "mail-to-root") == NULL && !has_address(merger, "root@pam"))
        warn_about_target(import, "mail-to-root", "root@pam");

    for (size_t i = 0; i < doc->count; i++) {
        const struct config_entry *entry = doc->entries[i];
        if (entry != NULL && entry->type != NULL && config_words_have("sendmail smtp", entry->type) &&
            !config_entry_is_on(entry, "disable") && !has_recipient(merger, entry))
            warn_about_target(import, entry->id, "one of its users");
    }
}

/* --- realms --- */

static const char *adapt_realm(struct importer_import *import, struct config_entry *entry)
{
    if (config_entry_get(entry, "tfa") != NULL && config_words_have("pam pve", entry->id))
        importer_note(import, IMPORTER_WARNING, config_entry_number(entry, "tfa"),
                      "realm '%s' requires a second factor, also from the users that this cluster has now",
                      entry->id);
    if (config_entry_get(entry, "capath") != NULL || config_entry_get(entry, "cert") != NULL)
        importer_note(import, IMPORTER_WARNING, entry->number,
                      "realm '%s' names certificate files; they must exist on each node", entry->id);

    const char *kept = config_realm_keep_old_defaults(entry);
    if (kept != NULL)
        importer_note(import, IMPORTER_CHANGE, entry->number,
                      "realm '%s' gets %s, because Atoll's safer defaults could stop its logins", entry->id,
                      kept);
    return NULL;
}

static void merge_realms(struct importer_import *import)
{
    static const char *const folders[] = {"priv/realm/*", "priv/ldap/*"};
    const struct importer_source_file *file = NULL;
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        for (size_t at = 0; (file = importer_take_next(import, folders[i], &at)) != NULL;)
            importer_copy(import, file,
                          atl_arena_format(import->arena, "priv/realm%s", strrchr(file->path, '/')));
    (void)importer_merge(import, "domains.cfg", adapt_realm);
}

void importer_accounts(struct importer_import *import)
{
    struct merger merger = {.import = import,
                            .realms = importer_peek(import, "domains.cfg"),
                            .passwords = {"priv/shadow.cfg", ":", {0}, {0}},
                            .tokens = {"priv/token.cfg", "", {0}, {0}}};
    struct atl_warnings warnings = importer_warnings(import);
    const struct config_file *file = config_tree_get(import->in.tree, USERS);
    const char *before = file != NULL ? (const char *)file->bytes : "";
    merge_realms(import);

    char *text = importer_text(import, importer_take(import, USERS));
    const bool is_ours = strcmp(text, before) == 0;
    merger.theirs = atl_acl_parse(text, strlen(text), import->arena, &warnings);
    merger.ours = atl_acl_parse(before, file != NULL ? file->size : 0, import->arena, NULL);
    index_lines(&merger, atl_arena_strdup(import->arena, text));
    read_secrets(&merger, &merger.passwords);
    read_secrets(&merger, &merger.tokens);
    merger.factors = importer_read_factors(import);
    merger.has_own_guests = has_own_guests(import);
    merge_entries(&merger);
    if (text[0] != '\0' && !is_ours)
        check_recipients(&merger);
    write_secrets(import, &merger.passwords);
    write_secrets(import, &merger.tokens);

    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_acl_write(merger.ours, &out);
    if (merger.is_changed && !is_ours) /* last, because it makes the secrets valid */
        importer_put_text(import, USERS, out.data);
    (void)importer_merge(import, "pools.cfg", NULL);
    (void)importer_merge(import, "pool-names.cfg", NULL);
}
