/* Tries out what a provider does, and keeps the owner object. Some providers answer 200 and do nothing. */
#include <string.h>

#include "atoll/datastore/v1/s3.msg.h"
#include "io/loop.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "store/s3/bucket.h"
#include "task/task.h"

/* The lock is longer than the difference of clocks that providers accept. */
constexpr int PROBE_LOCK_S = 20 * 60;
constexpr int SMALL_OBJECT_BYTES = 4096;

struct probe {
    struct backup_s3 *s3;
    struct atl_arena arena;
    struct atl_buf content;
    const char *key;
};

#define PROBE_AT_EXIT ATL_CLEANUP(probe_done)
static void probe_done(struct probe *probe)
{
    atl_arena_done(&probe->arena);
    atl_buf_done(&probe->content);
}

static struct probe make_probe(struct backup_s3 *s3)
{
    struct probe probe = {.s3 = s3};
    char name[BACKUP_UNIQUE_NAME_SIZE];
    backup_unique_name(name);
    probe.key = atl_arena_format(&probe.arena, BACKUP_S3_PROBES "%s", name);
    atl_buf_text(&probe.content, name);
    return probe;
}

static bool is_refusal(enum atl_code code)
{
    return code == ATL_E_DENIED || code == ATL_E_UNIMPLEMENTED;
}

static enum atl_code read_back(const struct probe *probe, const char *id, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_s3_get(probe->s3, probe->key, id, SMALL_OBJECT_BYTES, &bytes, err));
    if (bytes.length != probe->content.length || memcmp(bytes.data, probe->content.data, bytes.length) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "the provider returns other bytes than it has stored");
    return ATL_OK;
}

/* The default retention of a bucket may lock the test object. */
static enum atl_code probe_deletion(const struct probe *probe, const char *id, struct atl_error *err)
{
    int64_t until = 0;
    enum atl_code code = backup_s3_delete(probe->s3, probe->key, id, err);
    if (code == ATL_E_DENIED && backup_s3_read_lock(probe->s3, probe->key, id, &until, NULL) == ATL_OK &&
        until != 0)
        return ATL_OK;
    if (code == ATL_OK)
        code = read_back(probe, id, err);
    if (code == ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL, "the provider confirms a deletion, but keeps the object");
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* Some providers name a version in a bucket without versions, and then refuse that id. */
static enum atl_code put_probe(struct probe *probe, const struct backup_s3_put *put, bool has_versions,
                               const char **ret_id, struct atl_error *err)
{
    struct backup_s3_version version;
    ATL_TRY(backup_s3_put(probe->s3, put, &probe->arena, &version, err));
    *ret_id = has_versions ? version.id : BACKUP_S3_NONE;
    return ATL_OK;
}

static enum atl_code probe_objects(struct backup_s3 *s3, Atoll__Datastore__V1__Abilities *abilities,
                                   struct atl_error *err)
{
    PROBE_AT_EXIT struct probe probe = make_probe(s3);
    struct backup_s3_put put = {.key = probe.key, .bytes = &probe.content};
    const char *first = NULL;
    const char *second = NULL;
    bool has_versions = false;
    ATL_TRY(backup_s3_has_versions(s3, &has_versions, err));
    ATL_TRY(put_probe(&probe, &put, has_versions, &first, err));
    ATL_TRY(read_back(&probe, first, err));
    put.is_exclusive = true;
    const enum atl_code code = put_probe(&probe, &put, has_versions, &second, err);
    if (code == ATL_OK)
        ATL_TRY(probe_deletion(&probe, second, err));
    else if (code != ATL_E_EXISTS && !is_refusal(code))
        return code;
    pb_datastore_abilities_set_versioning(abilities, has_versions);
    pb_datastore_abilities_set_conditional_writes(abilities, code == ATL_E_EXISTS);
    return probe_deletion(&probe, first, err);
}

static enum atl_code expect_lock(const struct probe *probe, const char *id, int64_t date,
                                 struct atl_error *err)
{
    int64_t until = 0;
    ATL_TRY(backup_s3_read_lock(probe->s3, probe->key, id, &until, err));
    return until >= date ? ATL_OK
                         : atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                                    "the provider confirms a lock, but does not set it");
}

/* Fails with a refusal if locks do not work. Otherwise the object stays until a collection removes it. */
static enum atl_code probe_locks(struct backup_s3 *s3, struct atl_error *err)
{
    PROBE_AT_EXIT struct probe probe = make_probe(s3);
    const int64_t date = atl_clock_wall_seconds() + PROBE_LOCK_S;
    const struct backup_s3_put put = {.key = probe.key, .bytes = &probe.content, .locked_until = date};
    struct backup_s3_version version;
    ATL_TRY(backup_s3_put(s3, &put, &probe.arena, &version, err));
    ATL_TRY(expect_lock(&probe, version.id, date, err));
    ATL_TRY(backup_s3_extend_lock(s3, probe.key, version.id, date + 1, err));
    ATL_TRY(expect_lock(&probe, version.id, date + 1, err));
    enum atl_code code = backup_s3_delete(s3, probe.key, version.id, err);
    if (code == ATL_OK || is_refusal(code))
        code = read_back(&probe, version.id, err);
    return code == ATL_E_ABSENT
               ? atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "the provider has deleted a locked object")
               : code;
}

enum atl_code backup_bucket_probe(struct backup_bucket *bucket, struct atl_error *err)
{
    auto abilities = pb_datastore_abilities();
    struct atl_error why = {0};
    ATL_TRY(probe_objects(bucket->s3, &abilities, err));
    backup_work_log(&bucket->work, "the bucket keeps %s versions, and has %sconditional writes",
                    abilities.versioning ? "old" : "no", abilities.conditional_writes ? "" : "no ");
    if (bucket->config->location->lock_mode == NULL)
        return ATL_OK;
    const enum atl_code code = abilities.versioning
                                   ? probe_locks(bucket->s3, &why)
                                   : atl_fail(&why, ATL_E_UNIMPLEMENTED, NULL, "it keeps no versions");
    if (is_refusal(code))
        return atl_fail(err, ATL_E_INVALID, "lock-mode", "lock-mode needs a bucket with Object Lock: %s",
                        why.text);
    if (code != ATL_OK)
        return atl_fail_from(err, &why, "%s", why.text);
    backup_work_log(&bucket->work, "a locked test object has survived its deletion");
    return ATL_OK;
}

static enum atl_code find_abilities(struct backup_s3 *s3, struct atl_arena *arena,
                                    const ProtobufCMessage **ret_answer, struct atl_error *err)
{
    auto abilities = pb_datastore_abilities_new(arena);
    ATL_TRY(probe_objects(s3, abilities, err));
    const enum atl_code code = abilities->versioning ? probe_locks(s3, err) : ATL_E_UNIMPLEMENTED;
    if (code != ATL_OK && !is_refusal(code))
        return code;
    pb_datastore_abilities_set_object_lock(abilities, code == ATL_OK);
    *ret_answer = &abilities->base;
    return ATL_OK;
}

static enum atl_code find_buckets(struct backup_s3 *s3, struct atl_arena *arena,
                                  const ProtobufCMessage **ret_answer, struct atl_error *err)
{
    auto reply = pb_datastore_buckets_reply_new(arena);
    struct atl_list names = {0};
    size_t capacity = 0;
    ATL_TRY(backup_s3_list_buckets(s3, arena, &names, err));
    for (size_t i = 0; i < names.count; i++) {
        auto row = pb_datastore_bucket_name_new(arena);
        pb_datastore_bucket_name_set_name(row, names.items[i]);
        pb_datastore_buckets_reply_add_entry(reply, arena, &capacity, row);
    }
    *ret_answer = &reply->base;
    return ATL_OK;
}

enum atl_code backup_s3_answer_query(const struct backup_s3_query *query, struct atl_arena *arena,
                                     const ProtobufCMessage **ret_answer, struct atl_error *err)
{
    Atoll__Datastore__V1__StoresFile *file = NULL;
    ATL_TRY(backup_s3_read_config(query->state_dir, arena, &file, err));
    ATL_TRY(backup_s3_need_account(file, query->endpoint, "id", err));
    const struct backup_s3_options options = {.account = backup_s3_find_account(file, query->endpoint),
                                              .bucket = query->bucket,
                                              .prefix = query->prefix,
                                              .is_impatient = true};
    BACKUP_S3_AT_EXIT struct backup_s3 *s3 = backup_s3_new(&options);
    return query->bucket != NULL ? find_abilities(s3, arena, ret_answer, err)
                                 : find_buckets(s3, arena, ret_answer, err);
}

/* --- the owner --- */

/* Errors: ABSENT; CONFLICT. */
static enum atl_code compare_owner(struct backup_bucket *bucket, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const enum atl_code code =
        backup_s3_get(bucket->s3, BACKUP_S3_OWNER, BACKUP_S3_NONE, SMALL_OBJECT_BYTES, &bytes, err);
    if (code != ATL_OK && code != ATL_E_INVALID)
        return code;
    ATL_JSON_AT_EXIT json_object *owner = atl_json_parse(bytes.data, bytes.length);
    if (strcmp(atl_json_text(owner, "id"), bucket->identity) == 0)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_CONFLICT, NULL,
        "another store, on host '%.64s', writes to '%s' in the bucket; create this store with read-only, "
        "or with overwrite-in-use if the other one is gone",
        atl_json_text(owner, "hostname"), backup_s3_prefix(bucket->config));
}

enum atl_code backup_bucket_check_owner(struct backup_bucket *bucket, struct atl_error *err)
{
    const enum atl_code code = compare_owner(bucket, err);
    if (code != ATL_E_ABSENT)
        return code;
    return atl_fail(err, ATL_E_CONFLICT, NULL,
                    "someone has deleted '%s/" BACKUP_S3_OWNER
                    "' in the bucket; replace the key, and create the store again",
                    backup_s3_prefix(bucket->config));
}

/* Without conditional writes, the loser of a race notices it at its next check. */
enum atl_code backup_bucket_claim(struct backup_bucket *bucket, bool takes_over, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct backup_s3_version version;
    enum atl_code code = compare_owner(bucket, err);
    if (code != ATL_E_ABSENT && !(code == ATL_E_CONFLICT && takes_over))
        return code;
    struct backup_s3_put put = {.key = BACKUP_S3_OWNER, .bytes = &bytes, .is_exclusive = !takes_over};
    atl_json_add(&bytes, "{'hostname':'%s','id':'%s'}", atl_task_node(bucket->work.task), bucket->identity);
    code = backup_s3_put(bucket->s3, &put, &bucket->arena, &version, err);
    put.is_exclusive = false;
    /* Some providers count a deletion marker as an object. */
    if (is_refusal(code) || (code == ATL_E_EXISTS && compare_owner(bucket, NULL) == ATL_E_ABSENT))
        code = backup_s3_put(bucket->s3, &put, &bucket->arena, &version, err);
    return code == ATL_OK || code == ATL_E_EXISTS ? backup_bucket_check_owner(bucket, err) : code;
}
