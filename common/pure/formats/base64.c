/* Base64 with padding. */
#include "pure/formats/base64.h"

#include <openssl/evp.h>
#include <string.h>

char *atl_base64_encode(const char *bytes, size_t size, struct atl_arena *arena)
{
    unsigned char *text = atl_arena_alloc(arena, (size + 2) / 3 * 4 + 1);
    (void)EVP_EncodeBlock(text, (const unsigned char *)bytes, (int)size);
    return (char *)text;
}

bool atl_base64_decode(const char *text, struct atl_buf *out)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    if (text == NULL)
        return false;
    size_t length = strlen(text);
    size_t padding = length - strspn(text, alphabet);
    if (length % 4 != 0 || padding > 2 || strspn(text + length - padding, "=") != padding)
        return false;
    ATL_FREE_AT_EXIT char *bytes = atl_alloc0(length + 1);
    int size = EVP_DecodeBlock((unsigned char *)bytes, (const unsigned char *)text, (int)length);
    if (size < (int)padding)
        return false;
    atl_buf_add(out, bytes, (size_t)size - padding);
    return true;
}
