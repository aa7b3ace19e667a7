/* Runs atoll-import; see run_reader.h. */
#include "tools/run_reader.h"

#include <errno.h>
#include <string.h>

#include "atoll/storage/v1/import.atl.h"
#include "io/fs.h"
#include "pure/codec/codec.h"
#include "tools/run.h"

constexpr int RESULT_MAX = 12 << 20;
constexpr int TIMEOUT_S = 80;

static enum atl_code keep_output(const uint8_t *bytes, size_t size, void *user, struct atl_error *err)
{
    struct atl_buf *output = user;
    if (output->length + size > RESULT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the description of the source is too large");
    atl_buf_add(output, bytes, size);
    return ATL_OK;
}

enum atl_code storage_reader_run(const struct storage_reader_run *reader, struct atl_arena *arena,
                                 Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    ATL_CLOSE_AT_EXIT int input = storage_run_input(&reader->job->base);
    if (input < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot start atoll-import: %s", strerror(errno));
    const char *const argv[] = {atl_process_sibling("atoll-import", arena), NULL};
    const struct storage_filter filter = {.input = input, .consume = keep_output, .user = &output};
    const struct storage_run run = {.argv = argv,
                                    .fds = reader->fds,
                                    .fd_count = reader->fd_count,
                                    .timeout =
                                        strcmp(reader->job->verb, "serve") == 0 ? 0 : TIMEOUT_S * ATL_SECOND,
                                    .filter = &filter,
                                    .keeps_capabilities = true}; /* it needs them to change its user */
    const enum atl_code code = storage_run(&run, err);
    if (code == ATL_E_DEADLINE)
        return atl_fail(err, ATL_E_IO, NULL, "the source did not answer within %d s", TIMEOUT_S);
    if (code != ATL_OK)
        return code;
    Atoll__Storage__V1__ReaderResult *result =
        (void *)atl_unpack(&atl_msg_storage_v1_ReaderResult, output.data, output.length, arena);
    if (result == NULL || result->code >= ATL_CODES)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import ended without a result");
    if (result->code != ATL_OK)
        return atl_fail(err, (enum atl_code)result->code, result->field, "%s", result->error ?: "");
    *ret_result = result;
    return ATL_OK;
}
