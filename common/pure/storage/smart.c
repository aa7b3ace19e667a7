/* Reads the report of `smartctl --json`. */
#include "pure/storage/smart.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int LIFE_WARNING = 10;
constexpr int HOT_CELSIUS = 70;
constexpr int ATTRIBUTES_MAX = 256;
constexpr int PENDING_ID = 197;
constexpr int WD_WEAR_ID = 230;

static void warn_of_count(Atoll__Disk__V1__Smart *smart, int64_t count, const char *what,
                          struct atl_arena *arena)
{
    if (count > 0)
        pb_disk_smart_add_warnings(smart, arena, NULL, atl_arena_format(arena, "%s: %" PRId64, what, count));
}

static void set_life(Atoll__Disk__V1__Smart *smart, int64_t left)
{
    if (!smart->has_wearout && left >= 0 && left <= 100)
        pb_disk_smart_set_wearout(smart, (uint32_t)left);
}

static void set_wear(Atoll__Disk__V1__Smart *smart, struct json_object *object, const char *key)
{
    const int64_t used = atl_json_number(object, key);
    if (atl_json_get(object, key) != NULL && used >= 0)
        set_life(smart, used < 100 ? 100 - used : 0);
}

static void judge_wear(Atoll__Disk__V1__Smart *smart, const Atoll__Disk__V1__SmartAttribute *attribute,
                       int64_t id)
{
    static const char *const life[] = {"Media_Wearout_Indicator", "SSD_Life_Left",
                                       "Wear_Leveling_Count",     "Percent_Lifetime_Remain",
                                       "Percent_Life_Remaining",  "Remaining_Lifetime_Perc",
                                       "Perc_Rated_Life_Remain",  "Lifetime_Left"};
    if (!ATL_TEXTS_HAVE(life, ATL_COUNT(life), attribute->name))
        return;
    if (id != WD_WEAR_ID) {
        set_life(smart, attribute->value);
        return;
    }
    /* The value rises on some models and stays at 100 on others. The first of six raw bytes is the wear. */
    const int64_t used = (int64_t)(strtoull(attribute->raw, NULL, 0) >> 40);
    set_life(smart, used < 100 ? 100 - used : 0);
}

/* Vendors use the numbers differently, so the names from smartctl's database decide too. */
static void judge_errors(Atoll__Disk__V1__Smart *smart, const Atoll__Disk__V1__SmartAttribute *attribute,
                         int64_t id, const char *model, struct atl_arena *arena)
{
    static const struct {
        int64_t id;
        const char *words[3]; /* the name has one of them */
        const char *what;
    } signs[] = {{5, {"Realloc", "Retired", "Bad_Bl"}, "reallocated sectors"},
                 {187, {"Unc", "_UE_"}, "uncorrectable errors"},
                 {197, {"Pending_Sector", "Pending_ECC", "Failure"}, "pending sectors"},
                 {198, {"Unc"}, "unreadable sectors"}};
    const int64_t count = strtoll(attribute->raw, NULL, 10);
    if (id == PENDING_ID && count == 1 && strstr(model, "MX500") != NULL)
        return; /* a healthy Crucial MX500 flips between 0 and 1 */

    for (size_t i = 0; i < ATL_COUNT(signs); i++) {
        bool is_sign = false;
        for (size_t k = 0; k < ATL_COUNT(signs[i].words) && signs[i].words[k] != NULL; k++)
            is_sign = is_sign || strstr(attribute->name, signs[i].words[k]) != NULL;
        if (is_sign && signs[i].id == id)
            warn_of_count(smart, count, signs[i].what, arena);
    }
}

static const char *text_or(struct json_object *object, const char *key, const char *fallback,
                           struct atl_arena *arena)
{
    const char *text = atl_json_trimmed(object, key, arena);
    return text ?: fallback;
}

static void read_attributes(Atoll__Disk__V1__Smart *smart, struct json_object *root, struct atl_arena *arena)
{
    struct json_object *table = atl_json_get(root, "ata_smart_attributes");
    struct json_object *row = NULL;
    for (size_t i = 0; i < ATTRIBUTES_MAX && (row = atl_json_item(table, "table", i)) != NULL; i++) {
        auto attribute = pb_disk_smart_attribute_new(arena);
        const int64_t id = atl_json_number(row, "id");
        attribute->id = atl_arena_format(arena, "%" PRId64, id);
        pb_disk_smart_attribute_set_name(attribute, text_or(row, "name", "", arena));
        pb_disk_smart_attribute_set_flags(attribute,
                                          text_or(atl_json_get(row, "flags"), "string", "", arena));
        pb_disk_smart_attribute_set_fail(attribute, text_or(row, "when_failed", "-", arena));
        pb_disk_smart_attribute_set_raw(attribute, text_or(atl_json_get(row, "raw"), "string", "", arena));
        pb_disk_smart_attribute_set_value(attribute, atl_json_number(row, "value"));
        pb_disk_smart_attribute_set_normalized(attribute, attribute->value);
        pb_disk_smart_attribute_set_worst(attribute, atl_json_number(row, "worst"));
        pb_disk_smart_attribute_set_threshold(attribute, atl_json_number(row, "thresh"));
        pb_disk_smart_add_attributes(smart, arena, NULL, attribute);
        judge_wear(smart, attribute, id);
        judge_errors(smart, attribute, id, atl_json_text(root, "model_name"), arena);
    }
}

/* The option --json=o adds the lines that smartctl prints for people. */
static char *read_text(struct json_object *root, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct json_object *line = NULL;
    for (size_t i = 0; (line = atl_json_item(atl_json_get(root, "smartctl"), "output", i)) != NULL; i++) {
        const char *words = json_object_is_type(line, json_type_string) ? json_object_get_string(line) : "";
        if (!atl_text_begins(words, "smartctl ") && strstr(words, "Copyright") == NULL &&
            (words[0] != '\0' || text.length > 0))
            atl_buf_printf(&text, "%s\n", words);
    }
    return text.length > 0 ? atl_arena_strdup(arena, text.data) : NULL;
}

Atoll__Disk__V1__Smart *atl_smart_read(const char *report, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT struct json_object *root = json_tokener_parse(report);
    struct json_object *status = atl_json_get(root, "smart_status");
    struct json_object *nvme = atl_json_get(root, "nvme_smart_health_information_log");
    auto smart = pb_disk_smart_new(arena);
    pb_disk_smart_set_health(smart, "UNKNOWN");
    if (atl_json_get(status, "passed") != NULL)
        pb_disk_smart_set_health(smart, atl_json_number(status, "passed") != 0 ? "PASSED" : "FAILED");
    set_wear(smart, nvme, "percentage_used");
    set_wear(smart, root, "scsi_percentage_used_endurance_indicator");
    read_attributes(smart, root, arena);
    warn_of_count(smart, atl_json_number(nvme, "media_errors"), "media errors", arena);
    warn_of_count(smart, atl_json_number(root, "scsi_grown_defect_list"), "grown defects", arena);
    if (atl_json_number(nvme, "available_spare") < atl_json_number(nvme, "available_spare_threshold"))
        pb_disk_smart_add_warnings(smart, arena, NULL, "its spare blocks are nearly used up");
    if (smart->has_wearout && smart->wearout <= LIFE_WARNING)
        pb_disk_smart_add_warnings(smart, arena, NULL, "it is nearly worn out");
    smart->temperature = atl_json_number(atl_json_get(root, "temperature"), "current");
    smart->has_temperature = smart->temperature != 0;
    if (smart->temperature >= HOT_CELSIUS)
        warn_of_count(smart, smart->temperature, "degrees Celsius", arena);
    pb_disk_smart_set_type(smart, smart->n_attributes > 0 ? "ata" : "text");
    smart->text = smart->n_attributes == 0 ? read_text(root, arena) : NULL;
    return smart;
}
