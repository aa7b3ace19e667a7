/* Gives the subject and the text of a mail as UTF-8; see mime.h. */
#include "notify/mime.h"

#include <gmime/gmime.h>
#include <string.h>

#include "io/lazy.h"
#include "pure/formats/lines.h"

#define GMIME(function) ATL_LAZY("libgmime-3.0.so.0", function)

static char *copy_as_utf8(const char *text, struct atl_arena *arena)
{
    char *valid = GMIME(g_utf8_make_valid)(text ?: "", -1);
    char *copy = atl_text_decode(valid, strlen(valid), arena, NULL);
    GMIME(g_free)(valid);
    return atl_text_trim(copy);
}

static void find_plain_text(GMimeObject *, GMimeObject *part, void *user)
{
    char **text = user;
    GMimeContentType *type = GMIME(g_mime_object_get_content_type)(part);
    if (*text == NULL &&
        GMIME(g_type_check_instance_is_a)((GTypeInstance *)part, GMIME(g_mime_text_part_get_type)()) &&
        GMIME(g_mime_content_type_is_type)(type, "text", "plain"))
        *text = GMIME(g_mime_text_part_get_text)((GMimeTextPart *)part);
}

struct node_decoded_mail node_decode_mail(const char *mail, struct atl_arena *arena)
{
    GMIME(g_mime_init)();
    GMimeStream *stream = GMIME(g_mime_stream_mem_new_with_buffer)(mail, strlen(mail));
    GMimeParser *parser = GMIME(g_mime_parser_new_with_stream)(stream);
    GMimeMessage *message = GMIME(g_mime_parser_construct_message)(parser, NULL);
    char *text = NULL;
    if (message != NULL && message->mime_part != NULL)
        GMIME(g_mime_message_foreach)(message, find_plain_text, &text);
    const struct node_decoded_mail decoded = {
        .subject = copy_as_utf8(message != NULL ? message->subject : NULL, arena),
        .text = copy_as_utf8(text, arena)};
    for (char *at = decoded.subject; *at != '\0'; at++)
        if ((unsigned char)*at < ' ')
            *at = ' ';
    GMIME(g_free)(text);
    if (message != NULL)
        GMIME(g_object_unref)(message);
    GMIME(g_object_unref)(parser);
    GMIME(g_object_unref)(stream);
    return decoded;
}
