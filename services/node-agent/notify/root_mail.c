/*
 * Makes a notification of each new mail in root's mailbox, and leaves the mailbox as it is. This works with
 * every mail server, and needs no change of its configuration.
 */
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/notification/v1/notification.msg.h"
#include "core/mailbox.h"
#include "io/fs.h"
#include "notify/mime.h"
#include "notify/notify.h"
#include "pure/base/text.h"

constexpr int TAIL_BYTES = 8 << 20;
constexpr int NEW_MAILS_MAX = 50;

/* Exim never delivers as root; without an alias, it uses the mailbox of the user mail. */
static const char *const mailboxes[] = {"root", "mail"};

static const char *describe_version(const struct stat *about, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%lld:%lld.%ld\n", (long long)about->st_size,
                            (long long)about->st_mtim.tv_sec, about->st_mtim.tv_nsec);
}

/* Fails while a mail server writes. The lock ends with the descriptor. */
static bool lock_mailbox(int fd)
{
    struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    return fcntl(fd, F_SETLK, &lock) == 0;
}

static bool read_tail(int fd, off_t size, struct atl_buf *tail)
{
    return lseek(fd, size > TAIL_BYTES ? size - TAIL_BYTES : 0, SEEK_SET) >= 0 &&
           atl_fs_read_fd(fd, TAIL_BYTES, tail);
}

static enum atl_code queue_mail(struct atl_oneshot *call, const char *mark, const char *title,
                                const char *body, struct atl_error *err)
{
    auto message = pb_notification_message();
    message.id = atl_arena_format(call->arena, NODE_SYSTEM_MAIL " %s %s", call->node, mark);
    pb_notification_message_set_type(&message, NODE_SYSTEM_MAIL);
    pb_notification_message_set_severity(&message, "unknown");
    pb_notification_message_set_title(&message, title[0] != '\0' ? title : "Mail to root");
    pb_notification_message_set_body(&message, body, strlen(body));
    return node_enqueue(call, &message, err);
}

/* A flood of mails must not push other notifications out of the queue. */
static enum atl_code queue_mails(struct atl_oneshot *call, const struct node_mailbox *mailbox, size_t first,
                                 const char *path, struct atl_error *err)
{
    size_t count = 0;
    for (const struct node_letter *mail = mailbox->items + first; mail < mailbox->items + mailbox->count;
         mail++)
        if (!node_is_own_mail(mail->text) && ++count <= NEW_MAILS_MAX) {
            const struct node_decoded_mail decoded = node_decode_mail(mail->text, call->arena);
            ATL_TRY(queue_mail(call, mail->mark, decoded.subject, decoded.text, err));
        }
    if (count <= NEW_MAILS_MAX)
        return ATL_OK;
    return queue_mail(call, atl_arena_format(call->arena, "%s and others", mailbox->items[first].mark),
                      atl_arena_format(call->arena, "%zu more mails to root", count - NEW_MAILS_MAX),
                      atl_arena_format(call->arena, "Read them in %s on node %s.", path, call->node), err);
}

/* The state has the version of the mailbox in its first line, and then the marks of its mails. */
static enum atl_code follow_mailbox(struct atl_oneshot *call, const char *name, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf tail = {0};
    ATL_BUF_AT_EXIT struct atl_buf next = {0};
    const char *path = atl_arena_format(call->arena, "/var/mail/%s", name);
    const char *state_path = node_state_path(call, atl_arena_format(call->arena, "mailbox-%s", name));
    const char *state = node_read_optional(call, state_path);
    struct stat about = {0};
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd >= 0 && (!lock_mailbox(fd) || fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)))
        return ATL_OK;
    atl_buf_text(&next, describe_version(&about, call->arena));
    if (atl_text_begins(state, next.data) || (fd >= 0 && !read_tail(fd, about.st_size, &tail)))
        return ATL_OK;

    const struct node_mailbox mailbox = node_read_mailbox(tail.data, tail.length, call->arena);
    const struct atl_list known = atl_list_from_text(atl_text_next_line(state), call->arena);
    const size_t first = node_find_new_mails(&mailbox, &known);
    if (state[0] != '\0' && first < mailbox.count) /* mails from before the first look are old */
        ATL_TRY(queue_mails(call, &mailbox, first, path, err));
    for (size_t i = 0; i < mailbox.count; i++)
        atl_buf_printf(&next, "%s,", mailbox.items[i].mark);
    return node_write_file(state_path, next.data, 0600, err);
}

enum atl_code node_queue_root_mail(struct atl_oneshot *call, struct atl_error *err)
{
    for (size_t i = 0; i < ATL_COUNT(mailboxes); i++)
        ATL_TRY(follow_mailbox(call, mailboxes[i], err));
    return ATL_OK;
}
