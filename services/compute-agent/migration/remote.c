/* Moving a guest to another cluster: code that the workers of both sides share. */
#include "migration/remote.h"

#include <openssl/crypto.h>
#include <string.h>

#include "guest/task_volumes.h"
#include "pure/base/number.h"

constexpr int HEX_SIZE = 2 * ATL_STREAM_TOKEN + 1;
static_assert((int)ATL_STREAM_TOKEN == (int)ATL_STREAM_FINGERPRINT, "both are written alike");

const char *compute_remote_offer_to_text(size_t index, const struct atl_stream_offer *offer,
                                         struct atl_arena *arena)
{
    char fingerprint[HEX_SIZE];
    char token[HEX_SIZE];
    (void)OPENSSL_buf2hexstr_ex(fingerprint, HEX_SIZE, NULL, offer->fingerprint, ATL_STREAM_TOKEN, '\0');
    (void)OPENSSL_buf2hexstr_ex(token, HEX_SIZE, NULL, offer->token, ATL_STREAM_TOKEN, '\0');
    return atl_arena_format(arena, "%zu %u %s %s", index, offer->port, fingerprint, token);
}

static bool read_hex(const char *text, uint8_t bytes[ATL_STREAM_TOKEN])
{
    return strlen(text) == HEX_SIZE - 1 &&
           OPENSSL_hexstr2buf_ex(bytes, ATL_STREAM_TOKEN, NULL, text, '\0') == 1;
}

bool compute_remote_offer_from_text(const char *text, size_t *ret_index, struct atl_stream_offer *offer)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *rest = atl_arena_strdup(&arena, text);
    const char *words[3];
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        words[i] = strsep(&rest, " ");

    uint64_t index = 0;
    uint64_t port = 0;
    if (rest == NULL || !atl_uint_from_text(words[0], &index) || !atl_uint_from_text(words[1], &port) ||
        port > UINT16_MAX || !read_hex(words[2], offer->fingerprint) || !read_hex(rest, offer->token))
        return false;

    offer->port = (uint16_t)port;
    *ret_index = index;
    return true;
}

enum atl_code compute_remote_wait_copy(struct compute_guest_task *task,
                                       const struct compute_remote_guest *guest, size_t index,
                                       const char *job, struct atl_error *err)
{
    double share = 1 / (double)guest->volume_count;
    const struct compute_volume_copy copy = {job, guest->volumes[index].name, (double)index * share, share};
    enum atl_code code = compute_guest_wait_copy(task, &copy, err);
    if (code != ATL_OK)
        compute_guest_cancel_copy(task, job);
    return code;
}
