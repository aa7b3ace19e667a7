/* One-time passwords; liboath computes them. */
#include "core/identity/totp.h"

#include <liboath/oath.h>
#include <stdlib.h>
#include <string.h>

#include "core/identity/encoding.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/url.h"

constexpr int SECRET_BYTES_MIN = 10;
constexpr int PERIOD_S_MIN = 10;
constexpr int PERIOD_S_MAX = 300;
constexpr int DIGITS_MIN = 6;
constexpr int DIGITS_MAX = 8;

struct totp {
    const char *secret; /* base32 */
    const char *algorithm;
    uint64_t digits;
    uint64_t period_s;
};

char *config_totp_uri(const char *user, const uint8_t random[CONFIG_TOTP_SECRET_SIZE],
                      struct atl_arena *arena)
{
    char *secret ATL_FREE_AT_EXIT = NULL;
    int rc = oath_base32_encode((const char *)random, CONFIG_TOTP_SECRET_SIZE, &secret, NULL);
    atl_assert(rc == OATH_OK);
    return atl_arena_format(arena, "otpauth://totp/Atoll:%s?secret=%s&issuer=Atoll",
                            atl_url_escape(user, arena), secret);
}

static bool read_uri(const char *uri, struct atl_arena *arena, struct totp *totp)
{
    static const char scheme[] = "otpauth://totp/";
    const char *query = strchr(uri, '?');
    struct atl_param *params = NULL;
    size_t count = 0;
    if (!atl_text_begins(uri, scheme) || query == NULL ||
        atl_form_params(query + 1, strlen(query + 1), arena, &params, &count, NULL) != ATL_OK)
        return false;
    bool valid = true;
    for (size_t i = 0; i < count && valid; i++) {
        if (strcmp(params[i].name, "secret") == 0)
            totp->secret = params[i].value;
        else if (strcmp(params[i].name, "algorithm") == 0)
            totp->algorithm = params[i].value;
        else if (strcmp(params[i].name, "digits") == 0)
            valid = atl_uint_from_text(params[i].value, &totp->digits);
        else if (strcmp(params[i].name, "period") == 0)
            valid = atl_uint_from_text(params[i].value, &totp->period_s);
    }
    return valid && totp->secret != NULL && totp->digits >= DIGITS_MIN && totp->digits <= DIGITS_MAX &&
           totp->period_s >= PERIOD_S_MIN && totp->period_s <= PERIOD_S_MAX;
}

/* Returns -1 for an unknown name. */
static int flags_of(const char *algorithm)
{
    if (strcasecmp(algorithm, "SHA256") == 0)
        return OATH_TOTP_HMAC_SHA256;
    if (strcasecmp(algorithm, "SHA512") == 0)
        return OATH_TOTP_HMAC_SHA512;
    return strcasecmp(algorithm, "SHA1") == 0 ? 0 : -1;
}

enum atl_code config_totp_check(const char *uri, const char *code, int64_t now, uint64_t *ret_step,
                                struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct totp totp = {.algorithm = "SHA1", .digits = DIGITS_MIN, .period_s = 30};
    if (!read_uri(uri, &arena, &totp) || flags_of(totp.algorithm) < 0)
        return atl_fail(err, ATL_E_INVALID, "totp",
                        "must be otpauth://totp/NAME?secret=SECRET, with 6 to 8 digits, a period of 10 to "
                        "300 seconds, and SHA1, SHA256 or SHA512");
    char *secret ATL_FREE_AT_EXIT = NULL;
    size_t size = 0;
    if (totp.secret[0] == '\0' ||
        oath_base32_decode(totp.secret, strlen(totp.secret), &secret, &size) != OATH_OK ||
        size < SECRET_BYTES_MIN)
        return atl_fail(err, ATL_E_INVALID, "totp", "the secret must be at least 16 characters of base32");
    /* liboath takes the number of digits from the code. */
    if (strlen(code) != totp.digits ||
        oath_totp_validate4(secret, size, now, (unsigned int)totp.period_s, 0, 1, NULL, ret_step,
                            flags_of(totp.algorithm), code) < 0)
        return atl_fail(
            err, ATL_E_INVALID, "value",
            ATL_CODED("totp-wrong", "is not the current code; check the clocks of the device and the node"));
    return ATL_OK;
}
