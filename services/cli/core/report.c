/* Formats the answers of an import; see report.h. */
#include "core/report.h"

#include <string.h>

static const char *const levels[][2] = {{"skip", "Left out"},  {"keep", "Already here"}, {"add", "New"},
                                        {"change", "Adapted"}, {"warning", "Warnings"},  {"error", "Errors"}};

int64_t cli_report_count(json_object *report, const char *level)
{
    json_object *row = NULL;
    int64_t count = 0;
    for (size_t i = 0; (row = atl_json_item(report, "counts", i)) != NULL; i++)
        if (level == NULL || strcmp(atl_json_text(row, "level"), level) == 0)
            count += atl_json_number(row, "count");
    return count;
}

static void add_level(json_object *report, const char *level, const char *heading, struct atl_buf *out)
{
    const size_t start = out->length;
    json_object *entry = NULL;
    for (size_t i = 0; (entry = atl_json_item(report, "entries", i)) != NULL; i++) {
        if (strcmp(atl_json_text(entry, "level"), level) != 0)
            continue;
        if (out->length == start)
            atl_buf_printf(out, "%s\n", heading);
        atl_buf_printf(out, "  %s", atl_json_text(entry, "file"));
        if (atl_json_number(entry, "line") != 0)
            atl_buf_printf(out, ":%" PRId64, atl_json_number(entry, "line"));
        atl_buf_printf(out, "%s%s\n", atl_json_get(entry, "file") != NULL ? ": " : "",
                       atl_json_text(entry, "text"));
    }
    atl_buf_text(out, out->length > start ? "\n" : "");
}

void cli_report_text(json_object *report, const char *level, struct atl_buf *out)
{
    for (size_t i = 0; i < ATL_COUNT(levels); i++)
        if (level == NULL || strcmp(level, levels[i][0]) == 0)
            add_level(report, levels[i][0], levels[i][1], out);
    for (size_t i = 0; level == NULL && i < ATL_COUNT(levels); i++)
        atl_buf_printf(out, "%s: %" PRId64 "%s", levels[i][1], cli_report_count(report, levels[i][0]),
                       i + 1 < ATL_COUNT(levels) ? ". " : ".\n");
}

void cli_report_status_text(json_object *status, struct atl_buf *out)
{
    static const char *const rows[][2] = {{"guests", "guests that cannot start"},
                                          {"storages", "storages from which nothing is deleted"},
                                          {"ha", "HA resources that are ignored"},
                                          {"jobs", "jobs that are disabled"}};
    if (atl_json_number(status, "waiting") == 0) {
        atl_buf_text(out, "No import waits for a confirmation.\n");
        return;
    }
    atl_buf_text(out, "The import waits for your confirmation:\n");
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (atl_json_number(status, rows[i][0]) > 0)
            atl_buf_printf(out, "  %s: %" PRId64 "\n", rows[i][1], atl_json_number(status, rows[i][0]));
    if (atl_json_number(status, "firewall") != 0)
        atl_buf_text(out, "  the firewall is off\n");
    if (atl_json_number(status, "sdn") != 0)
        atl_buf_text(out, "  the SDN configuration is not applied\n");
    atl_buf_text(out, "When the source is off, run: atoll import confirm\n");
}
