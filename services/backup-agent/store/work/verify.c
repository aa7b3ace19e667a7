/*
 * Verification. It gathers the chunks of several snapshots, checks each chunk once, in parallel and in the
 * order of the disk, and then judges these snapshots.
 */
#include <stdlib.h>
#include <string.h>

#include "backup/format/digest_map.h"
#include "core/store/marks.h"
#include "io/loop.h"
#include "pure/base/array.h"
#include "store/work/work.h"
#include "task/task.h"

/* A stopped task loses only the results of one batch. */
constexpr int BATCH_CHUNKS = 1 << 18;
/* Other results are the size of the plain data. */
enum { RESULT_PENDING = ATL_PBS_DATA_MAX + 1, RESULT_MISSING, RESULT_BAD, RESULT_ENCRYPTED };

struct chunk {
    struct atl_pbs_digest digest;
    uint64_t position;
    uint32_t result;
};

struct verification {
    const struct backup_work *work;
    const struct backup_store *store;
    const char *upid;
    struct atl_pbs_digest_map results;
    struct chunk *batch;
    size_t batch_count, batch_capacity;
    size_t passed, failed;
};

typedef enum atl_code index_fn(struct verification *verification, const struct atl_pbs_file *file,
                               const struct atl_pbs_index *index, struct atl_error *err);

/* Checks each file of a snapshot against the manifest, and calls fn for it. A blob has an empty index. */
static enum atl_code visit_files(struct verification *verification, const struct backup_ref *ref,
                                 index_fn *fn, struct atl_error *err)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_snapshot_read_manifest(verification->store, ref, &manifest, err));
    for (size_t i = 0; i < manifest.file_count; i++) {
        ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
        ATL_TRY(backup_snapshot_read(verification->store, ref, manifest.files[i].name, &bytes, err));
        ATL_TRY(backup_file_check(&manifest.files[i], &bytes, &index, err));
        ATL_TRY(fn(verification, &manifest.files[i], &index, err));
    }
    return ATL_OK;
}

static enum atl_code gather_index(struct verification *verification, const struct atl_pbs_file *,
                                  const struct atl_pbs_index *index, struct atl_error *)
{
    for (size_t i = 0; i < index->count; i++) {
        if (atl_pbs_digest_map_get(&verification->results, &index->digests[i]) != 0)
            continue;
        atl_pbs_digest_map_set(&verification->results, &index->digests[i], RESULT_PENDING);
        if (verification->batch_count == verification->batch_capacity) {
            verification->batch_capacity = 2 * verification->batch_capacity + 1024;
            verification->batch =
                atl_realloc(verification->batch, verification->batch_capacity * sizeof(struct chunk));
        }
        verification->batch[verification->batch_count++] = (struct chunk){.digest = index->digests[i]};
    }
    return ATL_OK;
}

static enum atl_code locate_chunk(void *user, size_t item, struct backup_checker *, struct atl_error *err)
{
    const struct verification *verification = user;
    struct chunk *chunk = &verification->batch[item];
    const struct backup_store *store = verification->store;
    enum atl_code code = store->driver->locate(store->chunks, &chunk->digest, &chunk->position, err);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* Errors that are not the chunk's fault, such as a lack of permission, end the verification. */
static enum atl_code keep_result(struct chunk *chunk, enum atl_code code, size_t size)
{
    if (code == ATL_OK)
        chunk->result = size > 0 ? (uint32_t)size : RESULT_ENCRYPTED;
    else
        chunk->result = code == ATL_E_ABSENT ? RESULT_MISSING : RESULT_BAD;
    return code == ATL_E_IO ? code : ATL_OK;
}

static enum atl_code check_chunk(void *user, size_t item, struct backup_checker *checker,
                                 struct atl_error *err)
{
    const struct verification *verification = user;
    struct chunk *chunk = &verification->batch[item];
    const struct backup_store *store = verification->store;
    size_t size = 0;
    enum atl_code code = store->driver->read(store->chunks, &chunk->digest, &checker->blob, err);
    if (code == ATL_OK)
        code = backup_chunk_check(checker, &chunk->digest, &checker->blob, &size, err);
    return keep_result(chunk, code, size);
}

static enum atl_code mark_bad(struct verification *verification, size_t item, struct atl_error *err)
{
    struct chunk *chunk = &verification->batch[item];
    ATL_CLEANUP(backup_checker_done) struct backup_checker checker = {0};
    char name[ATL_PBS_DIGEST_TEXT_SIZE];
    size_t size = 0;
    enum atl_code code = backup_chunk_recheck(verification->store, &checker, &chunk->digest, &size, err);
    atl_pbs_digest_to_text(&chunk->digest, name);
    if (code == ATL_E_INVALID)
        backup_work_log(verification->work, "chunk %s is damaged; marking it bad", name);
    return keep_result(chunk, code, size);
}

static int by_position(const void *a, const void *b)
{
    const struct chunk *left = a;
    const struct chunk *right = b;
    return ATL_COMPARE(left->position, right->position);
}

static enum atl_code check_batch(struct verification *verification, double start, double end,
                                 struct atl_error *err)
{
    struct backup_parallel parallel = {.count = verification->batch_count,
                                       .fn = locate_chunk,
                                       .user = verification,
                                       .what = "finding chunks",
                                       .start = start,
                                       .end = start};
    ATL_TRY(backup_work_parallel(verification->work, &parallel, err));
    if (parallel.count == 0)
        return ATL_OK;
    qsort(verification->batch, parallel.count, sizeof(struct chunk), by_position);
    parallel.fn = check_chunk;
    parallel.what = "checking chunks";
    parallel.end = end;
    enum atl_code code = backup_work_parallel(verification->work, &parallel, err);
    for (size_t i = 0; code == ATL_OK && i < parallel.count; i++) {
        if (verification->batch[i].result == RESULT_BAD)
            code = mark_bad(verification, i, err);
        atl_pbs_digest_map_set(&verification->results, &verification->batch[i].digest,
                               verification->batch[i].result);
    }
    verification->batch_count = 0;
    return code;
}

static const char *fault_of(uint32_t result, const struct atl_pbs_file *file, size_t length)
{
    if (result == RESULT_MISSING)
        return "is missing";
    if (result == RESULT_BAD)
        return "is damaged";
    if (result == 0)
        return "was not checked";
    if ((result == RESULT_ENCRYPTED) != (file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT))
        return "is not encrypted as the manifest says";
    return result == RESULT_ENCRYPTED || result == length ? NULL : "has another size";
}

static enum atl_code judge_index(struct verification *verification, const struct atl_pbs_file *file,
                                 const struct atl_pbs_index *index, struct atl_error *err)
{
    for (size_t i = 0; i < index->count; i++) {
        uint32_t result = atl_pbs_digest_map_get(&verification->results, &index->digests[i]);
        const char *fault = fault_of(result, file, atl_pbs_index_length(index, i));
        if (fault == NULL)
            continue;
        char name[ATL_PBS_DIGEST_TEXT_SIZE];
        atl_pbs_digest_to_text(&index->digests[i], name);
        return atl_fail(err, ATL_E_INVALID, NULL, "chunk %s of '%s' %s", name, file->name, fault);
    }
    return ATL_OK;
}

static enum atl_code judge_snapshot(struct verification *verification, const struct backup_ref *ref,
                                    struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    struct atl_error why = {0};
    bool passed = visit_files(verification, ref, judge_index, &why) == ATL_OK;
    if (passed && verification->work->check_snapshot != NULL) {
        passed = verification->work->check_snapshot(verification->work->user, ref, &why) == ATL_OK;
        if (!passed && why.code != ATL_E_INVALID && why.code != ATL_E_ABSENT)
            return atl_fail_from(err, &why, "%s", why.text);
    }
    const struct backup_snapshot_edit edit = {.verify_state = passed ? "ok" : "failed",
                                              .verify_upid = verification->upid};
    struct atl_error error = {0};
    enum atl_code code = backup_snapshot_edit(verification->store, ref, &edit, &error);
    if (code == ATL_E_ABSENT)
        return ATL_OK; /* it was removed meanwhile */
    backup_work_log(verification->work, "%s: %s%s", path, passed ? "ok" : "FAILED: ", passed ? "" : why.text);
    if (code != ATL_OK)
        backup_work_warn(verification->work, "cannot record the result in %s: %s", path, error.text);
    verification->passed += passed;
    verification->failed += !passed;
    return ATL_OK;
}

static bool is_wanted(const struct backup_store *store, const struct backup_verify *verify,
                      const struct backup_ref *ref)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    if ((verify->time != 0 && verify->time != ref->snapshot.time) || !backup_snapshot_is_finished(store, ref))
        return false;
    if (!verify->skip_passed || backup_snapshot_read_manifest(store, ref, &manifest, NULL) != ATL_OK)
        return true;
    struct backup_marks marks = backup_marks_read(&manifest);
    return strcmp(marks.verify_state, "ok") != 0 || marks.verify_time < verify->passed_since;
}

static enum atl_code select_snapshots(const struct backup_store *store, const struct backup_verify *verify,
                                      struct atl_arena *arena, struct backup_refs *wanted,
                                      struct atl_error *err)
{
    struct backup_refs groups;
    ATL_TRY(backup_group_list(store, &verify->scope, arena, &groups, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        struct backup_refs all;
        code = backup_snapshot_list(store, &groups.items[i], arena, &all, err);
        for (size_t k = 0; k < all.count; k++) {
            if (!is_wanted(store, verify, &all.items[k]))
                continue;
            ATL_PUSH(arena, wanted, all.items[k]);
        }
    }
    return code;
}

static enum atl_code verify_all(struct verification *verification, const struct backup_refs *wanted,
                                struct atl_error *err)
{
    size_t judged = 0;
    for (size_t i = 0; i < wanted->count; i++) {
        double start = (double)judged / (double)wanted->count;
        (void)visit_files(verification, &wanted->items[i], gather_index, NULL); /* the judging reports it */
        ATL_TRY(backup_work_progress(verification->work, start, "reading the indexes", err));
        if (verification->batch_count < BATCH_CHUNKS && i + 1 < wanted->count)
            continue;
        ATL_TRY(check_batch(verification, start, (double)(i + 1) / (double)wanted->count, err));
        for (; judged <= i; judged++)
            ATL_TRY(judge_snapshot(verification, &wanted->items[judged], err));
    }
    return ATL_OK;
}

/* Clients parse the UPID in a manifest, and expect one number more than ours has. */
const char *backup_verify_upid(const struct backup_work *work, struct atl_arena *arena)
{
    const struct atl_upid by_hand = {.node = "localhost", .user = "root@pam"};
    const struct atl_upid *parts = work->task != NULL ? atl_task_parts(work->task) : &by_hand;
    return atl_arena_format(
        arena, "UPID:%s:%08" PRIX32 ":%08" PRIX64 ":00000000:%08" PRIX32 ":verify:%s:%s:", parts->node,
        parts->pid, parts->pstart, (uint32_t)atl_clock_wall_seconds(), parts->id, parts->user);
}

enum atl_code backup_verify(const struct backup_work *work, const struct backup_verify *verify,
                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct verification verification = {
        .work = work, .store = work->store, .upid = backup_verify_upid(work, &arena)};
    struct backup_refs wanted = {0};
    enum atl_code code = select_snapshots(work->store, verify, &arena, &wanted, err);
    if (code == ATL_OK && verify->time != 0 && !verify->skip_passed && wanted.count == 0)
        code = atl_fail(err, ATL_E_ABSENT, "backup-time", "no snapshot has this time");
    if (code == ATL_OK)
        code = verify_all(&verification, &wanted, err);
    if (code == ATL_OK)
        backup_work_log(work, "checked %zu chunks; %zu snapshots passed, %zu failed",
                        verification.results.count, verification.passed, verification.failed);
    if (code == ATL_OK && verification.failed > 0)
        code = atl_fail(err, ATL_E_STATE, NULL, "verification failed for %zu snapshots; the log names them",
                        verification.failed);
    if (verify->ret_damaged != NULL)
        *verify->ret_damaged = verification.failed;
    atl_pbs_digest_map_done(&verification.results);
    free(verification.batch);
    return code;
}
