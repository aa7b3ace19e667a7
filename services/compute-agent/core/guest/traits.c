/* Selects the settings of a guest by their proto options. */
#include "core/guest/traits.h"

#include "pure/codec/codec_fields.h"

bool compute_setting_has(const struct atl_message *table, const char *name, unsigned int traits)
{
    const struct atl_field *field = atl_message_field(table, name);
    return field != NULL && (field->traits & traits) != 0;
}

static void clear_settings(const struct atl_message *table, ProtobufCMessage *settings, unsigned int traits,
                           bool clears_matches)
{
    for (uint32_t i = 0; i < table->count; i++) {
        const struct atl_field *field = &table->fields[i];
        if (atl_codec_count(settings, field) == 0)
            continue;
        if ((field->flags & ATL_F_INLINE) != 0)
            clear_settings(field->sub, atl_codec_sub(settings, field, 0), traits, clears_matches);
        else if (((field->traits & traits) != 0) == clears_matches)
            atl_codec_clear(settings, field);
    }
}

void compute_settings_drop(const struct atl_message *table, ProtobufCMessage *settings, unsigned int traits)
{
    clear_settings(table, settings, traits, true);
}

void compute_settings_keep(const struct atl_message *table, ProtobufCMessage *settings, unsigned int traits)
{
    clear_settings(table, settings, traits, false);
}
