/* The requests and answers of VMware's SOAP interface. */
#include "core/machines/soap.h"

#include <string.h>

#include "pure/base/array.h"

constexpr int FOLDER_DEPTH_MAX = 32;

const char *importer_soap_request(const struct importer_soap_call *call, struct atl_arena *arena)
{
    return atl_arena_format(arena,
                            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>"
                            "<soapenv:Envelope xmlns:soapenv=\"http://schemas.xmlsoap.org/soap/envelope/\" "
                            "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\"><soapenv:Body>"
                            "<%s xmlns=\"urn:vim25\"><_this type=\"%s\">%s</_this>%s</%s>"
                            "</soapenv:Body></soapenv:Envelope>",
                            call->method, call->type, atl_xml_escape(call->object, arena),
                            call->arguments ?: "", call->method);
}

const char *importer_soap_login(const char *username, const char *password, struct atl_arena *arena)
{
    return atl_arena_format(arena, "<userName>%s</userName><password>%s</password>",
                            atl_xml_escape(username, arena), atl_xml_escape(password, arena));
}

const char *importer_soap_view(const char *container_type, const char *container, const char *type,
                               struct atl_arena *arena)
{
    return atl_arena_format(arena,
                            "<container type=\"%s\">%s</container><type>%s</type><recursive>true</recursive>",
                            container_type, atl_xml_escape(container, arena), type);
}

const char *importer_soap_retrieve(const char *view, const char *type, const char *const *paths,
                                   struct atl_arena *arena)
{
    const char *wanted = "";
    for (; *paths != NULL; paths++)
        wanted = atl_arena_format(arena, "%s<pathSet>%s</pathSet>", wanted, *paths);
    return atl_arena_format(
        arena,
        "<specSet><propSet><type>%s</type>%s</propSet>"
        "<objectSet><obj type=\"ContainerView\">%s</obj><skip>true</skip>"
        "<selectSet xsi:type=\"TraversalSpec\"><type>ContainerView</type><path>view</path>"
        "<skip>false</skip></selectSet></objectSet></specSet>"
        "<options><maxObjects>100</maxObjects></options>",
        type, wanted, atl_xml_escape(view, arena));
}

enum atl_code importer_soap_answer(const struct atl_xml *envelope, struct atl_arena *arena,
                                   const struct atl_xml **ret_response, struct atl_error *err)
{
    const struct atl_xml *body = atl_xml_child(envelope, "Body");
    const struct atl_xml *fault = atl_xml_child(body, "Fault");
    if (body == NULL || body->child == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the server is neither an ESXi host nor a vCenter");

    /* An ended session may also appear as the fault of each property. */
    if (atl_xml_find(fault, NULL, "NotAuthenticatedFault") != NULL ||
        atl_xml_find_by(body, "fault", "type", "NotAuthenticated") != NULL)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the server has ended the session");
    if (atl_xml_find(fault, NULL, "InvalidLoginFault") != NULL)
        return atl_fail(err, ATL_E_DENIED, "password", "the server refuses the user name or the password");
    if (fault != NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the server reports: %s",
                        atl_xml_child_text(fault, "faultstring", arena));
    *ret_response = body->child;
    return ATL_OK;
}

const char *importer_soap_add_objects(struct importer_soap_objects *objects, const struct atl_xml *response,
                                      struct atl_arena *arena)
{
    const struct atl_xml *result = atl_xml_child(response, "returnval");
    for (const struct atl_xml *item = result != NULL ? result->child : NULL; item != NULL;
         item = item->sibling) {
        if (strcmp(item->name, "objects") != 0)
            continue;
        ATL_PUSH(arena, objects, item);
    }
    return atl_xml_child_text(result, "token", arena);
}

const char *importer_soap_property(const struct atl_xml *object, const char *path, struct atl_arena *arena)
{
    for (const struct atl_xml *set = object->child; set != NULL; set = set->sibling)
        if (strcmp(set->name, "propSet") == 0 && strcmp(atl_xml_child_text(set, "name", arena), path) == 0)
            return atl_xml_child_text(set, "val", arena);
    return "";
}

static const struct atl_xml *find_object(const struct importer_soap_objects *objects, const char *id,
                                         struct atl_arena *arena)
{
    for (size_t i = 0; i < objects->count; i++)
        if (strcmp(atl_xml_child_text(objects->items[i], "obj", arena), id) == 0)
            return objects->items[i];
    return NULL;
}

/* Walks up the folders. It leaves out the top folder, which is the one without a parent. */
const char *importer_soap_datacenter_path(const struct atl_xml *datacenter,
                                          const struct importer_soap_objects *folders,
                                          struct atl_arena *arena)
{
    const char *path = importer_soap_property(datacenter, "name", arena);
    const struct atl_xml *object = datacenter;
    for (int depth = 0; depth < FOLDER_DEPTH_MAX; depth++) {
        object = find_object(folders, importer_soap_property(object, "parent", arena), arena);
        if (object == NULL || importer_soap_property(object, "parent", arena)[0] == '\0')
            break;
        path = atl_arena_format(arena, "%s/%s", importer_soap_property(object, "name", arena), path);
    }
    return path;
}

const char *importer_soap_datastore_name(const struct importer_soap_objects *datastores, const char *volume,
                                         struct atl_arena *arena)
{
    const char *part = atl_arena_format(arena, "/vmfs/volumes/%s/", volume);
    for (size_t i = 0; i < datastores->count; i++) {
        const char *name = importer_soap_property(datastores->items[i], "name", arena);
        const char *url = importer_soap_property(datastores->items[i], "summary.url", arena);
        if (strcmp(name, volume) == 0 || strstr(atl_arena_format(arena, "%s/", url), part) != NULL)
            return name;
    }
    return NULL;
}
