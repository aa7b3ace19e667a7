/* Methods that read and write snippets. */
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/storage/v1/snippet.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "io/fs.h"
#include "pure/formats/digest.h"
#include "storage.h"

constexpr int SNIPPET_MAX = 1 << 20;

/* Makes the check of the digest and the replacement one step on this node. */
static pthread_mutex_t write_lock = PTHREAD_MUTEX_INITIALIZER;

static enum atl_code read_snippet(struct storage_job *job, Atoll__Storage__V1__Snippet *snippet)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct stat about;
    ATL_TRY(job->driver->open(job->storage, &job->volume, &fd, &job->err));
    atl_buf_text(&text, "");
    if (fstat(fd, &about) != 0 || !atl_fs_read_fd(fd, SNIPPET_MAX, &text) || strlen(text.data) != text.length)
        return atl_fail(&job->err, ATL_E_STATE, "filename",
                        "the snippet is not a text file of at most 1 MiB");
    snippet->text = atl_arena_strdup(&job->arena, text.data);
    snippet->executable = (about.st_mode & S_IXUSR) != 0;
    snippet->digest = atl_arena_alloc(&job->arena, ATL_DIGEST_SIZE);
    atl_digest(text.data, text.length, snippet->digest);
    return ATL_OK;
}

static void act_read(struct storage_job *job)
{
    auto snippet = pb_storage_snippet_new(&job->arena);
    job->code = read_snippet(job, snippet);
    job->output = &snippet->base;
}

static enum atl_code replace_snippet(struct storage_job *job,
                                     const Atoll__Storage__V1__WriteSnippetRequest *in)
{
    struct storage_slot slot;
    ATL_TRY(job->driver->receive(job->storage, &slot, &job->err));
    slot.volume = job->volume;
    enum atl_code code = ATL_OK;
    if (!atl_write_all(slot.fd, in->text, strlen(in->text)) ||
        files_fchmod(slot.fd, in->executable ? 0750 : 0640) != 0)
        code = atl_fail(&job->err, ATL_E_IO, NULL, "cannot write the snippet: %s", strerror(errno));
    if (code == ATL_OK)
        code = job->driver->commit(job->storage, &slot, &job->err);
    if (code != ATL_OK)
        job->driver->discard(job->storage, &slot);
    return code;
}

static void act_write(struct storage_job *job)
{
    const Atoll__Storage__V1__WriteSnippetRequest *in =
        (const Atoll__Storage__V1__WriteSnippetRequest *)job->input;
    auto old = pb_storage_snippet();
    job->code = job->driver->activate(job->storage, &job->err);
    (void)pthread_mutex_lock(&write_lock);
    if (job->code == ATL_OK && in->digest != NULL)
        job->code = read_snippet(job, &old);
    if (job->code == ATL_OK && in->digest != NULL)
        job->code = atl_digest_check(old.digest, in->digest, &job->err);
    if (job->code == ATL_OK)
        job->code = replace_snippet(job, in);
    (void)pthread_mutex_unlock(&write_lock);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void submit(struct storage_job *job, const char *storage, const char *filename,
                   void (*act)(struct storage_job *job))
{
    if (job->code == ATL_OK &&
        storage_job_volume(job, storage, atl_arena_format(&job->arena, "snippets/%s", filename),
                           "filename") == ATL_OK &&
        storage_job_storage(job, storage, STORAGE_SNIPPETS) == ATL_OK)
        storage_job_submit(job, act);
    else
        storage_job_fail(job);
}

static void handle_read(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__ReadSnippetRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job != NULL)
        submit(job, in->storage, in->filename, act_read);
}

/* `code: true`: executable=1 needs Sys.Modify on /. */
static void handle_write(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__WriteSnippetRequest *in)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    if (in->executable)
        job->code = atl_authorizer_require(job->agent->authorizer, atl_request_principal(request), "/",
                                           modify, &job->err);
    submit(job, in->storage, in->filename, act_write);
}

ATL_HANDLERS(storage_v1_Snippets, struct storage_agent, .ReadSnippet = handle_read,
             .WriteSnippet = handle_write);

void storage_serve_snippets(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Snippets, agent);
}
