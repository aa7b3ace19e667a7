/* Lists, uploads, removes and issues the certificates of this node. */
#include "atoll/certificate/v1/certificate.msg.h"
#include "certificate/files.h"
#include "io/fs.h"
#include "pure/formats/lines.h"

static enum atl_code list_certificates(struct atl_oneshot *call, const Atoll__Certificate__V1__NodeRequest *,
                                       struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, NODE_AUTHORITY, &file, err));

    Atoll__Certificate__V1__Certificate *authority = node_describe_certificate(file.bytes, call->arena);
    if (authority != NULL) {
        authority->filename = atl_arena_strdup(call->arena, NODE_AUTHORITY);
        authority->origin = atl_arena_strdup(call->arena, "self-signed");
        pb_certificate_certificate_set_active(authority, false);
    }

    Atoll__Certificate__V1__Certificate *const rows[] = {authority, node_read_spare(call, file.bytes),
                                                         node_read_active(call, file.bytes)};
    auto list = pb_certificate_certificate_list_new(call->arena);
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (rows[i] != NULL)
            pb_certificate_certificate_list_add_entry(list, call->arena, NULL, rows[i]);
    call->output = &list->base;

    const char *unused = node_find_unused_certificate(call);
    if (unused != NULL)
        atl_oneshot_warn(call,
                         atl_arena_format(call->arena,
                                          "the gateway does not use /etc/pve/nodes/%s/%s; install it with "
                                          "'atoll certificate upload', or remove it",
                                          call->node, unused));
    return ATL_OK;
}

static char *clean_text(struct atl_oneshot *call, const char *text)
{
    char *clean = atl_text_decode(text, strlen(text), call->arena, NULL);
    return clean != NULL ? atl_text_trim(clean) : atl_arena_strdup(call->arena, "");
}

static enum atl_code upload(struct atl_oneshot *call, const Atoll__Certificate__V1__UploadRequest *in,
                            struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct node_pair pair;
    ATL_TRY(node_lock_certificates(call, &lock, err));
    ATL_TRY(node_read_pair(call, &pair, err));
    pair.chain = clean_text(call, in->certificates);
    if (in->key != NULL)
        pair.key = clean_text(call, in->key);
    else if (strstr(pair.chain, "PRIVATE KEY-----") != NULL)
        pair.key = pair.chain;
    ATL_TRY(node_check_pair(&pair, call->arena, err));

    Atoll__Certificate__V1__Certificate *row = node_describe_certificate(pair.chain, call->arena);
    if (row == NULL || row->notafter <= atl_clock_wall_seconds())
        return atl_fail(err, ATL_E_INVALID, "certificates", "the certificate has expired");
    if (!in->force && node_read_spare(call, "") != NULL)
        return atl_fail(err, ATL_E_EXISTS, "force",
                        "the node already has an uploaded or ordered certificate; set force to replace it");

    ATL_TRY(node_install_custom(call, &pair, "uploaded", err));
    row = node_read_active(call, "");
    call->output = row != NULL ? &row->base : NULL;
    return ATL_OK;
}

static enum atl_code delete_custom(struct atl_oneshot *call, const Atoll__Certificate__V1__DeleteRequest *,
                                   struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(node_lock_certificates(call, &lock, err));
    return node_restore_own(call, err);
}

static enum atl_code issue(struct atl_oneshot *call, const Atoll__Certificate__V1__IssueRequest *in,
                           struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct node_pair pair;
    ATL_TRY(node_lock_certificates(call, &lock, err));
    ATL_TRY(node_issue_own(call, atl_list_from_text(in->names, call->arena), &pair, err));

    Atoll__Certificate__V1__Certificate *row = node_describe_certificate(pair.chain, call->arena);
    row->filename = atl_arena_strdup(call->arena, "pve-ssl.pem");
    row->origin = atl_arena_strdup(call->arena, "own-ca");
    pb_certificate_certificate_set_active(row, node_read_spare(call, "") == NULL);
    if (!row->active)
        atl_oneshot_warn(call, "the gateway keeps the uploaded or ordered certificate until you delete that");
    call->output = &row->base;
    return ATL_OK;
}

static enum atl_code get_authority(struct atl_oneshot *call, const Atoll__Certificate__V1__ClusterRequest *,
                                   struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, NODE_AUTHORITY, &file, err));
    if (file.size == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        "the cluster has no authority yet; 'atoll certificate issue' creates it");
    node_answer_text(call, file.bytes);
    return ATL_OK;
}

ATL_ONESHOT(certificate_v1_Certificates_List) = {.answer = list_certificates};
ATL_ONESHOT(certificate_v1_Certificates_Upload) = {.answer = upload};
ATL_ONESHOT(certificate_v1_Certificates_Delete) = {.answer = delete_custom};
ATL_ONESHOT(certificate_v1_Certificates_Issue) = {.answer = issue};
ATL_ONESHOT(certificate_v1_Certificates_GetAuthority) = {.answer = get_authority};
