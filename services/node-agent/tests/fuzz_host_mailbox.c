/* Any bytes can be root's mailbox. Its mails become UTF-8, and a second look finds no new one. */
#include <string.h>

#include "core/mailbox.h"
#include "notify/mime.h"
#include "pure/formats/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct node_mailbox mailbox = node_read_mailbox((const char *)data, size, &arena);
    struct atl_list known = {0};
    for (size_t i = 0; i < mailbox.count; i++) {
        const struct node_decoded_mail mail = node_decode_mail(mailbox.items[i].text, &arena);
        atl_assert(atl_utf8_valid(mail.subject, strlen(mail.subject)) && strchr(mail.subject, '\n') == NULL);
        atl_assert(atl_utf8_valid(mail.text, strlen(mail.text)));
        atl_list_add(&known, mailbox.items[i].mark, &arena);
    }
    atl_assert(node_find_new_mails(&mailbox, &known) == mailbox.count);
    return 0;
}
