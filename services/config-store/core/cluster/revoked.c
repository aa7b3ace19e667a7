/* Carries revocations over a restore; see revoked.h. */
#include "core/cluster/revoked.h"

#include "core/events/keys.h"
#include "core/identity/factors.h"
#include "pure/base/text.h"

#define USERS  "user.cfg"
#define SHADOW "priv/shadow.cfg"
#define TOKENS "priv/token.cfg"

struct merge {
    const struct config_tree *restored;
    const struct config_tree *now;
    struct config_ops *ops;
    struct atl_acl *acl; /* of the restored tree */
    const struct atl_acl *present;
    struct config_revoked revoked;
};

bool config_holds_credentials(const char *path)
{
    static const char *const files[] = {USERS, SHADOW, TOKENS, CONFIG_EVENT_KEYS_FILE};
    return ATL_TEXTS_HAVE(files, ATL_COUNT(files), path) || atl_text_begins(path, "priv/tfa/");
}

static struct atl_acl *read_acl(const struct config_tree *tree, struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, USERS);
    return atl_acl_parse(config_tree_text(tree, USERS), file != NULL ? file->size : 0, arena, NULL);
}

/* Returns the earlier date. 0 means never. */
static int64_t earlier_expiry(int64_t one, int64_t other)
{
    return one == 0 || (other != 0 && other < one) ? other : one;
}

static void write_if_changed(const struct merge *merge, const char *path, const struct atl_buf *text)
{
    const bool is_missing = config_tree_get(merge->restored, path) == NULL;
    if (is_missing ? text->length > 0
                   : !config_tree_has(merge->restored, path, text->data ?: "", text->length))
        config_ops_put(merge->ops, path, text->data, text->length);
}

static void take_present_file(const struct merge *merge, const char *path)
{
    const struct config_file *file = config_tree_get(merge->now, path);
    if (file != NULL)
        config_ops_put(merge->ops, path, file->bytes, file->size);
    else if (config_tree_get(merge->restored, path) != NULL)
        config_ops_delete(merge->ops, path);
}

static void merge_user(struct merge *merge, struct atl_user *user)
{
    const struct atl_user *present = atl_acl_user(merge->present, user->id);
    take_present_file(merge, config_factors_path(user->id, merge->ops->arena));
    if (present == NULL && atl_text_is(user->id, "root@pam"))
        return; /* root needs no line */
    if (user->enabled && (present == NULL || !present->enabled)) {
        user->enabled = false;
        atl_list_add(&merge->revoked.users, user->id, merge->ops->arena);
    }
    /* The stamp ends the tickets from before a revocation. */
    user->stamp = present != NULL ? present->stamp : user->stamp + 1;
    if (present != NULL)
        user->expire = earlier_expiry(user->expire, present->expire);
}

static void merge_tokens(struct merge *merge)
{
    for (size_t i = 0; i < merge->acl->token_count; i++) {
        struct atl_token *token = &merge->acl->tokens[i];
        const struct atl_token *present = atl_acl_token(merge->present, token->id);
        if (present == NULL) {
            atl_list_add(&merge->revoked.tokens, token->id, merge->ops->arena);
            continue;
        }
        token->stamp = present->stamp;
        token->expire = earlier_expiry(token->expire, present->expire);
    }
    for (size_t i = 0; i < merge->revoked.tokens.count; i++)
        atl_acl_remove_token(merge->acl, merge->revoked.tokens.items[i]);
}

/* The lines of passwords may leave out the realm pve. */
static bool is_restored_account(const struct merge *merge, const char *name)
{
    return atl_acl_token(merge->acl, name) != NULL || atl_acl_user(merge->acl, name) != NULL ||
           atl_acl_user(merge->acl, atl_arena_format(merge->ops->arena, "%s@pve", name)) != NULL;
}

/* Replaces a file of hashes by the present lines of the restored accounts. */
static void merge_hashes(const struct merge *merge, const char *path, const char *separator)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (const char *line = config_tree_text(merge->now, path); *line != '\0';
         line = atl_text_next_line(line)) {
        const size_t length = strcspn(line, "\n");
        char *name = atl_arena_strndup(merge->ops->arena, line, length);
        name[strcspn(name, separator)] = '\0';
        if (is_restored_account(merge, name))
            atl_buf_printf(&text, "%.*s\n", (int)length, line);
    }
    write_if_changed(merge, path, &text);
}

static void merge_event_keys(const struct merge *merge)
{
    struct atl_arena *arena = merge->ops->arena;
    const char *saved_text = config_tree_text(merge->restored, CONFIG_EVENT_KEYS_FILE);
    const char *present_text = config_tree_text(merge->now, CONFIG_EVENT_KEYS_FILE);
    const struct config_event_keys *saved = config_event_keys_read(saved_text, strlen(saved_text), arena);
    const struct config_event_keys *present =
        config_event_keys_read(present_text, strlen(present_text), arena);
    struct config_event_keys *kept = atl_arena_new(arena, struct config_event_keys);
    for (size_t i = 0; i < saved->count; i++)
        if (config_event_keys_find(present, saved->items[i].public_key) != NULL)
            kept->items[kept->count++] = saved->items[i];
    if (kept->count == saved->count)
        return;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    kept->server_secret = kept->count > 0 ? present->server_secret : NULL;
    config_event_keys_write(kept, &text);
    write_if_changed(merge, CONFIG_EVENT_KEYS_FILE, &text);
}

struct config_revoked config_keep_revocations(const struct config_tree *restored,
                                              const struct config_tree *now, struct config_ops *ops)
{
    ATL_BUF_AT_EXIT struct atl_buf before = {0};
    ATL_BUF_AT_EXIT struct atl_buf after = {0};
    struct merge merge = {.restored = restored,
                          .now = now,
                          .ops = ops,
                          .acl = read_acl(restored, ops->arena),
                          .present = read_acl(now, ops->arena)};
    atl_acl_write(merge.acl, &before);
    for (size_t i = 0; i < merge.acl->user_count; i++)
        merge_user(&merge, &merge.acl->users[i]);
    merge_tokens(&merge);
    atl_acl_write(merge.acl, &after);
    if (!atl_text_is(before.data, after.data)) /* otherwise the file keeps its spelling */
        write_if_changed(&merge, USERS, &after);
    merge_hashes(&merge, SHADOW, ":");
    merge_hashes(&merge, TOKENS, " ");
    merge_event_keys(&merge);
    return merge.revoked;
}
