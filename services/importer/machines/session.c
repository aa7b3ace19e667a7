/* The session with an ESXi host or a vCenter. Its cookie serves the SOAP calls and the requests for files. */
#include <string.h>

#include "core/import/names.h"
#include "io/xml_read.h"
#include "machines/reader.h"

constexpr int PAGES_MAX = 500;
constexpr atl_ns SESSION_AGE = 500 * ATL_SECOND; /* reading files does not keep a session alive */

static enum atl_code call(struct importer_reader *reader, const struct importer_soap_call *soap,
                          const struct atl_xml **ret_response, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf answer = {0};
    struct importer_reader_request request = {.path = "/sdk",
                                              .soap = importer_soap_request(soap, &reader->arena),
                                              .size = ATL_XML_MAX_BYTES,
                                              .answer = &answer};
    struct atl_xml *envelope = NULL;
    ATL_TRY(importer_reader_send(reader, &request, err));
    if (atl_xml_read(answer.data, answer.length, &reader->arena, &envelope, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL,
                        "'%s' is neither an ESXi host nor a vCenter: %s got status %ld and no SOAP",
                        reader->job->server->host, soap->method, request.status);
    return importer_soap_answer(envelope, &reader->arena, ret_response, err);
}

enum atl_code importer_reader_status(struct importer_reader *reader, struct atl_error *err)
{
    static const struct importer_soap_call soap = {"RetrieveServiceContent", "ServiceInstance",
                                                   "ServiceInstance", NULL};
    const struct atl_xml *response = NULL;
    ATL_TRY(call(reader, &soap, &response, err));

    const struct atl_xml *content = atl_xml_child(response, "returnval");
    reader->root_folder = atl_xml_child_text(content, "rootFolder", &reader->arena);
    reader->session_manager = atl_xml_child_text(content, "sessionManager", &reader->arena);
    reader->view_manager = atl_xml_child_text(content, "viewManager", &reader->arena);
    reader->collector = atl_xml_child_text(content, "propertyCollector", &reader->arena);
    if (reader->session_manager[0] == '\0')
        return atl_fail(err, ATL_E_IO, NULL, "the server is neither an ESXi host nor a vCenter");
    return ATL_OK;
}

static void end_session(struct importer_reader *reader)
{
    const struct atl_xml *response = NULL;
    const struct importer_soap_call soap = {"Logout", "SessionManager", reader->session_manager, NULL};
    if (reader->logged_in_at == 0)
        return;
    reader->logged_in_at = 0;
    (void)call(reader, &soap, &response, NULL); /* the session also expires */
    atl_http_client_forget_cookies(reader->client);
}

void importer_reader_logout(struct importer_reader *reader)
{
    reader->is_patient = false;
    atomic_store(&reader->is_ending, false);
    end_session(reader);
}

enum atl_code importer_reader_login(struct importer_reader *reader, struct atl_error *err)
{
    const Atoll__Storage__V1__EsxiServer *server = reader->job->server;
    const struct atl_xml *response = NULL;
    if (reader->logged_in_at != 0 && atl_clock_monotonic() - reader->logged_in_at < SESSION_AGE)
        return ATL_OK;
    if (server->username == NULL || server->password == NULL)
        return atl_fail(err, ATL_E_INVALID, server->username == NULL ? "username" : "password",
                        "the storage needs a user name and a password");

    end_session(reader);
    if (reader->session_manager == NULL)
        ATL_TRY(importer_reader_status(reader, err));

    const struct importer_soap_call soap = {
        "Login", "SessionManager", reader->session_manager,
        importer_soap_login(server->username, server->password, &reader->arena)};
    ATL_TRY(call(reader, &soap, &response, err));
    reader->logged_in_at = atl_clock_monotonic();
    return ATL_OK;
}

/* --- the inventory --- */

static enum atl_code read_pages(struct importer_reader *reader, const char *arguments,
                                struct importer_soap_objects *objects, struct atl_error *err)
{
    struct importer_soap_call soap = {"RetrievePropertiesEx", "PropertyCollector", reader->collector,
                                      arguments};
    for (int page = 0; page < PAGES_MAX; page++) {
        const struct atl_xml *response = NULL;
        ATL_TRY(call(reader, &soap, &response, err));
        const char *token = importer_soap_add_objects(objects, response, &reader->arena);
        if (token[0] == '\0')
            return ATL_OK;
        soap.method = "ContinueRetrievePropertiesEx";
        soap.arguments =
            atl_arena_format(&reader->arena, "<token>%s</token>", atl_xml_escape(token, &reader->arena));
    }
    return atl_fail(err, ATL_E_LIMIT, NULL, "the server lists more than %d pages of objects", PAGES_MAX);
}

/* Creates a view, and reads all its objects. The view stays until the logout removes it. */
static enum atl_code retrieve_once(struct importer_reader *reader, const struct importer_reader_query *query,
                                   struct importer_soap_objects *objects, struct atl_error *err)
{
    struct atl_arena *arena = &reader->arena;
    const struct atl_xml *response = NULL;
    ATL_TRY(importer_reader_login(reader, err));

    const char *arguments = query->datacenter != NULL
                                ? importer_soap_view("Datacenter", query->datacenter, query->type, arena)
                                : importer_soap_view("Folder", reader->root_folder, query->type, arena);
    ATL_TRY(call(
        reader,
        &(struct importer_soap_call){"CreateContainerView", "ViewManager", reader->view_manager, arguments},
        &response, err));
    const char *view = atl_xml_child_text(response, "returnval", arena);
    return read_pages(reader, importer_soap_retrieve(view, query->type, query->paths, arena), objects, err);
}

enum atl_code importer_reader_retrieve(struct importer_reader *reader,
                                       const struct importer_reader_query *query,
                                       struct importer_soap_objects *objects, struct atl_error *err)
{
    const size_t count = objects->count;
    enum atl_code code = retrieve_once(reader, query, objects, err);
    if (code != ATL_E_UNAUTHENTICATED)
        return code;

    end_session(reader);
    objects->count = count;
    code = retrieve_once(reader, query, objects, err);
    return code == ATL_E_UNAUTHENTICATED
               ? atl_fail(err, ATL_E_IO, NULL, "the server ends each session at once")
               : code;
}

/* --- files --- */

static enum atl_code check_status(long status, const char *label, struct atl_error *err)
{
    if (status == 200 || status == 206)
        return ATL_OK;
    if (status == 404)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' does not exist on the server", label);
    if (status == 416)
        return atl_fail(err, ATL_E_IO, NULL, "'%s' is empty or truncated", label);
    if (status == 500)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "'%s' is locked; shut its machine down, and wait until no backup reads it", label);
    if (status == 401 || status == 403)
        return atl_fail(err, ATL_E_IO, NULL,
                        "the user may not read '%s'; it needs Datastore.Browse and Datastore.FileManagement",
                        label);
    return atl_fail(err, ATL_E_IO, NULL, "the server answers status %ld for '%s'", status, label);
}

static enum atl_code get_once(struct importer_reader *reader, struct importer_reader_request *request,
                              struct atl_error *err)
{
    ATL_TRY(importer_reader_login(reader, err));
    return importer_reader_send(reader, request, err);
}

enum atl_code importer_reader_get(struct importer_reader *reader, const Atoll__Storage__V1__EsxiFile *file,
                                  struct importer_reader_request *request, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    request->path = storage_esxi_file_url(file, &arena);
    enum atl_code code = get_once(reader, request, err);
    if (code == ATL_OK && request->status == 401) {
        end_session(reader);
        code = get_once(reader, request, err);
    }
    request->path = NULL;
    return code == ATL_OK ? check_status(request->status, storage_esxi_file_label(file, &arena), err) : code;
}
