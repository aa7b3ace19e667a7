/* The fingerprint of a configuration file. */
#include "pure/formats/digest.h"

#include <openssl/evp.h>
#include <strings.h>

void atl_digest(const char *text, size_t length, char ret_digest[ATL_DIGEST_SIZE])
{
    static const char hex[] = "0123456789abcdef";
    unsigned char sum[EVP_MAX_MD_SIZE] = {0};
    unsigned int size = 0;
    int done = EVP_Digest(text, length, sum, &size, EVP_sha1(), NULL);
    atl_assert(done == 1);
    atl_assert(size == (ATL_DIGEST_SIZE - 1) / 2);
    for (size_t i = 0; i < size; i++) {
        ret_digest[2 * i] = hex[sum[i] >> 4];
        ret_digest[2 * i + 1] = hex[sum[i] & 15];
    }
    ret_digest[ATL_DIGEST_SIZE - 1] = '\0';
}

enum atl_code atl_digest_check(const char *digest, const char *expected, struct atl_error *err)
{
    if (expected == NULL || expected[0] == '\0' || strcasecmp(expected, digest) == 0)
        return ATL_OK;
    return atl_fail_for(
        err, ATL_REASON_DIGEST_CHANGED, "digest",
        ATL_CODED("changed-meanwhile",
                  "detected modified configuration - file changed by other user? Try again."));
}
