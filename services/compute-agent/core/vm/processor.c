/* Compares the processors of two instances of QEMU; see processor.h. */
#include "core/vm/processor.h"

#include <inttypes.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.atl.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/base64.h"

#define COMMENT_BEGIN "</domain>\n<!-- processor "

constexpr int NAMED_FEATURES_MAX = 8;
constexpr int FEATURE_LENGTH_MAX = 64;

static bool has_feature(const Atoll__Qemu__V1__Processor *processor, const char *name)
{
    for (size_t i = 0; i < processor->n_feature; i++)
        if (strcmp(processor->feature[i], name) == 0)
            return true;
    return false;
}

/* Returns "avx2, bmi2". A long list ends with the number of the other names. */
static const char *name_features(char *const *features, size_t count, struct atl_arena *arena)
{
    const char *text = "";
    for (size_t i = 0; i < count && i < NAMED_FEATURES_MAX; i++)
        text = atl_arena_format(arena, "%s%s%s", text, i > 0 ? ", " : "", features[i]);
    if (count <= NAMED_FEATURES_MAX)
        return text;
    return atl_arena_format(arena, "%s and %zu more", text, count - NAMED_FEATURES_MAX);
}

const char *compute_processor_find_loss(const Atoll__Qemu__V1__Processor *guest,
                                        const Atoll__Qemu__V1__Processor *offer, struct atl_arena *arena)
{
    if (guest->vendor != NULL && !atl_text_is(offer->vendor, guest->vendor))
        return atl_arena_format(arena, "is from the vendor %s, but the guest runs on %s",
                                offer->vendor ?: "unknown", guest->vendor);

    char **lost = atl_arena_array(arena, char *, guest->n_feature + 1);
    size_t count = 0;
    for (size_t i = 0; i < guest->n_feature; i++)
        if (!has_feature(offer, guest->feature[i]))
            lost[count++] = guest->feature[i];
    if (count > 0)
        return atl_arena_format(arena, "lacks features that the guest has: %s",
                                name_features(lost, count, arena));

    if (offer->address_bits >= guest->address_bits)
        return NULL;
    return atl_arena_format(arena, "has addresses of %" PRIu32 " bits, but the guest has %" PRIu32,
                            offer->address_bits, guest->address_bits);
}

enum atl_code compute_processor_check(const Atoll__Qemu__V1__Processor *guest, struct atl_error *err)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789-_.";
    if (guest->n_feature > COMPUTE_FEATURES_MAX)
        return atl_fail(err, ATL_E_INVALID, "feature", "a processor has at most %d features",
                        COMPUTE_FEATURES_MAX);

    for (size_t i = 0; i < guest->n_feature; i++) {
        const size_t length = strspn(guest->feature[i], letters);
        if (length == 0 || length > FEATURE_LENGTH_MAX || guest->feature[i][length] != '\0')
            return atl_fail(err, ATL_E_INVALID, "feature", "feature %zu has an invalid name", i + 1);
    }
    return ATL_OK;
}

const char *compute_processor_option(const Atoll__Qemu__V1__Processor *guest, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf option = {0};
    atl_buf_text(&option, guest->vendor != NULL ? "max" : "qemu64");
    for (size_t i = 0; i < guest->n_feature; i++)
        atl_buf_printf(&option, ",%s=on", guest->feature[i]);
    return atl_arena_strdup(arena, option.data);
}

const char *compute_processor_add_to_domain(const char *xml, const Atoll__Qemu__V1__Processor *guest,
                                            struct atl_arena *arena)
{
    atl_assert(atl_text_ends(xml, "</domain>"));
    const ProtobufCBinaryData bytes = atl_pack(&guest->base, arena);
    return atl_arena_format(arena, "%.*s" COMMENT_BEGIN "%s -->\n", (int)(strlen(xml) - strlen("</domain>")),
                            xml, atl_base64_encode((const char *)bytes.data, bytes.len, arena));
}

const Atoll__Qemu__V1__Processor *compute_processor_from_domain(const char *xml, struct atl_arena *arena)
{
    const char *comment = strstr(xml, COMMENT_BEGIN);
    if (comment == NULL)
        return NULL;

    const char *text = comment + strlen(COMMENT_BEGIN);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (!atl_base64_decode(atl_arena_strndup(arena, text, strcspn(text, " ")), &bytes))
        return NULL;
    return (const void *)atl_unpack(&atl_msg_qemu_v1_Processor, bytes.data, bytes.length, arena);
}
