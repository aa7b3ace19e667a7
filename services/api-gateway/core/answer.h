/* The bodies of answers: the envelope around data and errors, in both forms. */
#ifndef GATEWAY_CORE_ANSWER_H
#define GATEWAY_CORE_ANSWER_H

#include "core/router.h"
#include "pure/base/buf.h"
#include "pure/codec/codec.h"

struct gateway_warnings {
    char *const *texts;
    size_t count;
    const struct atl_coded_texts
        *coded; /* of all texts in the answer; NULL unless the client asks for codes */
};

/* Writes {"data":...} and its sibling fields (total, and any warnings); extjs adds "success":1. */
void gateway_answer_data(enum gateway_form form, const struct atl_message *table,
                         const ProtobufCMessage *message, struct gateway_warnings warnings,
                         struct atl_buf *out);
/* The same for a packed message, into an empty buffer. Returns false if the bytes are invalid. */
bool gateway_answer_packed(enum gateway_form form, const struct atl_message *table, const uint8_t *bytes,
                           size_t size, struct gateway_warnings warnings, struct atl_buf *out);

struct gateway_failure {
    int status;
    const char *sentence; /* the reason phrase and `message` */
    const char *field;    /* the one parameter at fault with its text, or NULL */
    const char *text;
    const char *coding;              /* of the text, or NULL */
    const struct atl_errors *errors; /* several, or NULL */
    struct gateway_warnings warnings;
};

/* {"data":null,"message":...,"errors":{...}}; extjs adds "success":0 and "status". */
void gateway_answer_failure(enum gateway_form form, const struct gateway_failure *failure,
                            struct atl_buf *out);

#endif
