/* Writes the answers of `atoll ceph plan`, `status` and `health` for people. */
#include "core/ceph.h"

#include <string.h>

#include "atoll/ceph/v1/cluster.atl.h"
#include "core/units.h"
#include "pure/formats/json_read.h"

#define MIB 1048576.0
#define GIB 1073741824.0

/* Ceph's messages have the names that users gave to their pools. */
static void add_line(struct atl_buf *out, const char *lead, const char *text)
{
    if (text == NULL || text[0] == '\0')
        return;
    atl_buf_text(out, lead);
    cli_add_harmless(out, text, "");
    atl_buf_char(out, '\n');
}

static void add_lines(struct atl_buf *out, const char *lead, json_object *texts)
{
    for (size_t i = 0; i < atl_json_length(texts); i++)
        add_line(out, lead, json_object_get_string(atl_json_at(texts, i)));
}

static void add_plan(json_object *plan, struct atl_buf *out)
{
    json_object *step = NULL;
    for (size_t i = 0; (step = atl_json_item(plan, "steps", i)) != NULL; i++)
        add_line(out, atl_json_number(step, "done") != 0 ? "done   " : "to do  ",
                 atl_json_text(step, "text"));
    atl_buf_printf(out, "\nGuests can use about %.0f GiB.\n", atl_json_real(plan, "usable") / GIB);
    add_lines(out, "Warning: ", atl_json_get(plan, "warnings"));
    add_lines(out, "Problem: ", atl_json_get(plan, "problems"));
}

static void add_findings(json_object *findings, struct atl_buf *out)
{
    for (size_t i = 0; i < atl_json_length(findings); i++) {
        json_object *finding = atl_json_at(findings, i);
        atl_buf_text(out, out->length > 0 ? "\n" : "");
        add_line(out, strcmp(atl_json_text(finding, "severity"), "error") == 0 ? "Error: " : "Warning: ",
                 atl_json_text(finding, "summary"));
        add_line(out, "  ", atl_json_text(finding, "meaning"));
        add_line(out, "  ", atl_json_text(finding, "remedy"));
        add_lines(out, "    ", atl_json_get(finding, "details"));
    }
}

static void add_figures(json_object *view, struct atl_buf *out)
{
    const char *manager = atl_json_text(view, "manager");
    atl_buf_printf(out, "monitors  %" PRId64 " of %" PRId64 " in the quorum\n",
                   atl_json_number(view, "quorum"), atl_json_number(view, "monitors"));
    add_line(out, "manager   ", manager[0] != '\0' ? manager : "none; the figures are old");
    atl_buf_printf(out, "OSDs      %" PRId64 " of %" PRId64 " up, %" PRId64 " in\n",
                   atl_json_number(view, "osds_up"), atl_json_number(view, "osds"),
                   atl_json_number(view, "osds_in"));
    atl_buf_printf(out, "space     %.1f of %.1f GiB used by all copies; the fullest OSD has %.0f %%\n",
                   atl_json_real(view, "used") / GIB, atl_json_real(view, "total") / GIB,
                   atl_json_real(view, "fullest_share") * 100);
    atl_buf_printf(out, "traffic   %.1f MiB/s read, %.1f MiB/s written\n",
                   atl_json_real(view, "read_rate") / MIB, atl_json_real(view, "write_rate") / MIB);
    if (atl_json_number(view, "pgs_clean") < atl_json_number(view, "pgs"))
        atl_buf_printf(out, "recovery  %.1f %% of the copies in place, %.1f MiB/s\n",
                       atl_json_real(view, "in_place") * 100, atl_json_real(view, "recovery_rate") / MIB);
}

static void add_overview(json_object *view, struct atl_buf *out)
{
    if (strcmp(atl_json_text(view, "health"), "absent") == 0) {
        atl_buf_text(out, "Ceph is not set up. 'atoll ceph plan' shows what 'atoll ceph setup' would do.\n");
        return;
    }
    add_line(out, "health    ", atl_json_text(view, "health"));
    if (atl_json_get(view, "monitors") != NULL)
        add_figures(view, out);
    add_findings(atl_json_get(view, "findings"), out);
}

bool cli_ceph_text(const struct atl_rpc *rpc, const char *json, struct atl_buf *out)
{
    if (rpc != &atl_rpc_ceph_v1_Cluster_GetPlan && rpc != &atl_rpc_ceph_v1_Cluster_GetOverview &&
        rpc != &atl_rpc_ceph_v1_Cluster_GetHealth)
        return false;
    ATL_JSON_AT_EXIT json_object *answer = json_tokener_parse(json);
    if (rpc == &atl_rpc_ceph_v1_Cluster_GetPlan)
        add_plan(answer, out);
    else if (rpc == &atl_rpc_ceph_v1_Cluster_GetOverview)
        add_overview(answer, out);
    else
        add_findings(answer, out);
    return true;
}
