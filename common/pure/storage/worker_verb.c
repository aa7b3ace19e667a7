/* The words for the verbs of storage-worker. */
#include "pure/storage/worker_verb.h"

#include "pure/base/base.h"
#include "pure/base/text.h"

static const char *const verb_words[ATL_VERBS] = {
    [ATL_VERB_STATUS] = "status",
    [ATL_VERB_SCAN] = "scan",
    [ATL_VERB_LIST] = "list",
    [ATL_VERB_IDENTIFY] = "identify",
    [ATL_VERB_INSPECT] = "inspect",
    [ATL_VERB_CREATE] = "create",
    [ATL_VERB_REMOVE] = "remove",
    [ATL_VERB_RESIZE] = "resize",
    [ATL_VERB_LIMIT] = "limit",
    [ATL_VERB_RENAME] = "rename",
    [ATL_VERB_ACTIVATE] = "activate",
    [ATL_VERB_DEACTIVATE] = "deactivate",
    [ATL_VERB_SNAPSHOT] = "snapshot",
    [ATL_VERB_ROLLBACK] = "rollback",
    [ATL_VERB_DELETE_SNAPSHOT] = "delete-snapshot",
    [ATL_VERB_FENCE] = "fence",
    [ATL_VERB_WIPE] = "wipe",
    [ATL_VERB_UNPROTECT] = "unprotect",
    [ATL_VERB_PROTECT] = "protect",
    [ATL_VERB_CLONE] = "clone",
    [ATL_VERB_SEND] = "send",
    [ATL_VERB_RECEIVE] = "receive",
    [ATL_VERB_EXPORT] = "export",
    [ATL_VERB_IMPORT] = "import",
    [ATL_VERB_PUBLISH] = "publish",
};

const char *atl_worker_verb_to_text(enum atl_worker_verb verb)
{
    atl_assert(verb > ATL_VERB_NONE && verb < ATL_VERBS);
    return verb_words[verb];
}

enum atl_worker_verb atl_worker_verb_from_text(const char *text)
{
    for (enum atl_worker_verb verb = ATL_VERB_NONE + 1; verb < ATL_VERBS; verb++)
        if (atl_text_is(text, verb_words[verb]))
            return verb;
    return ATL_VERB_NONE;
}
