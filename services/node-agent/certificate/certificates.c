/* Lists, uploads, removes and issues the certificates of this node. */
#include "atoll/certificate/v1/certificate.msg.h"
#include "certificate/files.h"
#include "io/fs.h"
#include "pure/lines.h"

static enum atl_code list_certificates(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    struct atl_file file;
    ATL_TRY(node_tree_read(host, NODE_AUTHORITY, &file, err));
    Atoll__Certificate__V1__Certificate *authority = node_describe_certificate(file.bytes, host->arena);
    if (authority != NULL) {
        authority->filename = atl_arena_strdup(host->arena, NODE_AUTHORITY);
        authority->origin = atl_arena_strdup(host->arena, "self-signed");
        pb_certificate_certificate_set_active(authority, false);
    }
    Atoll__Certificate__V1__Certificate *const rows[] = {authority, node_read_spare(host, file.bytes),
                                                         node_read_active(host, file.bytes)};
    Atoll__Certificate__V1__CertificateList *list = pb_certificate_certificate_list_new(host->arena);
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (rows[i] != NULL)
            pb_certificate_certificate_list_add_entry(list, host->arena, NULL, rows[i]);
    host->output = &list->base;
    return ATL_OK;
}

static char *clean_text(struct node_agent *host, const char *text)
{
    char *clean = atl_text_decode(text, strlen(text), host->arena, NULL);
    return clean != NULL ? atl_text_trim(clean) : atl_arena_strdup(host->arena, "");
}

static enum atl_code upload(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Certificate__V1__UploadRequest *in = input;
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct node_pair pair;
    ATL_TRY(node_lock_certificates(host, &lock, err));
    ATL_TRY(node_read_pair(host, &pair, err));
    pair.chain = clean_text(host, in->certificates);
    if (in->key != NULL)
        pair.key = clean_text(host, in->key);
    else if (strstr(pair.chain, "PRIVATE KEY-----") != NULL)
        pair.key = pair.chain;
    ATL_TRY(node_check_pair(&pair, host->arena, err));
    Atoll__Certificate__V1__Certificate *row = node_describe_certificate(pair.chain, host->arena);
    if (row == NULL || row->notafter <= atl_clock_wall_seconds())
        return atl_fail(err, ATL_E_INVALID, "certificates", "the certificate has expired");
    if (!in->force && node_read_spare(host, "") != NULL)
        return atl_fail(err, ATL_E_EXISTS, "force",
                        "the node already has an uploaded or ordered certificate; set force to replace it");
    ATL_TRY(node_install_custom(host, &pair, "uploaded", err));
    row = node_read_active(host, "");
    host->output = row != NULL ? &row->base : NULL;
    return ATL_OK;
}

static enum atl_code delete_custom(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(node_lock_certificates(host, &lock, err));
    return node_restore_own(host, err);
}

static enum atl_code issue(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Certificate__V1__IssueRequest *in = input;
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct node_pair pair;
    ATL_TRY(node_lock_certificates(host, &lock, err));
    ATL_TRY(node_issue_own(host, atl_list_from_text(in->names, host->arena), &pair, err));
    Atoll__Certificate__V1__Certificate *row = node_describe_certificate(pair.chain, host->arena);
    row->filename = atl_arena_strdup(host->arena, "pve-ssl.pem");
    row->origin = atl_arena_strdup(host->arena, "own-ca");
    pb_certificate_certificate_set_active(row, node_read_spare(host, "") == NULL);
    if (!row->active)
        node_warn(host, "the gateway keeps the uploaded or ordered certificate until you delete that");
    host->output = &row->base;
    return ATL_OK;
}

static enum atl_code get_authority(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    struct atl_file file;
    ATL_TRY(node_tree_read(host, NODE_AUTHORITY, &file, err));
    if (file.size == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        "the cluster has no authority yet; 'atoll certificate issue' creates it");
    node_answer_text(host, file.bytes);
    return ATL_OK;
}

const struct node_method node_certificate_methods[] = {
    {.rpc = &atl_rpc_certificate_v1_Certificates_List_ptr, .answer = list_certificates},
    {.rpc = &atl_rpc_certificate_v1_Certificates_Upload_ptr, .answer = upload},
    {.rpc = &atl_rpc_certificate_v1_Certificates_Delete_ptr, .answer = delete_custom},
    {.rpc = &atl_rpc_certificate_v1_Certificates_Issue_ptr, .answer = issue},
    {.rpc = &atl_rpc_certificate_v1_Certificates_GetAuthority_ptr, .answer = get_authority},
    {0},
};
