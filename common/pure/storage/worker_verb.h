/* The verbs of storage-worker. On the wire a verb is a word, because plugins read the requests too. */
#ifndef ATL_PURE_WORKER_VERB_H
#define ATL_PURE_WORKER_VERB_H

/* docs/reference/storage-plugins.md describes them. */
enum atl_worker_verb {
    ATL_VERB_NONE,
    ATL_VERB_STATUS,
    ATL_VERB_SCAN,
    ATL_VERB_LIST,
    ATL_VERB_IDENTIFY,
    ATL_VERB_INSPECT,
    ATL_VERB_CREATE,
    ATL_VERB_REMOVE,
    ATL_VERB_RESIZE,
    ATL_VERB_LIMIT,
    ATL_VERB_RENAME,
    ATL_VERB_ACTIVATE,
    ATL_VERB_DEACTIVATE,
    ATL_VERB_SNAPSHOT,
    ATL_VERB_ROLLBACK,
    ATL_VERB_DELETE_SNAPSHOT,
    ATL_VERB_FENCE,
    ATL_VERB_WIPE,
    ATL_VERB_UNPROTECT,
    ATL_VERB_PROTECT,
    ATL_VERB_CLONE,
    ATL_VERB_SEND,
    ATL_VERB_RECEIVE,
    ATL_VERB_EXPORT,
    ATL_VERB_IMPORT,
    ATL_VERB_PUBLISH,
    ATL_VERBS,
};

const char *atl_worker_verb_to_text(enum atl_worker_verb verb);
/* An unknown word, or NULL, gives ATL_VERB_NONE. */
enum atl_worker_verb atl_worker_verb_from_text(const char *text);

#endif
