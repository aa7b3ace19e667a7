/* The inodes that the kernel knows. */
#include "inodes.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "pure/base/array.h"

static void attach_inode(struct fs_inodes *inodes, struct fs_inode *inode, const char *path)
{
    fs_inodes_detach(inodes, path);
    free(inode->path);
    inode->path = atl_strdup(path);
    if (tsearch(inode, &inodes->by_path, atl_compare_texts) == NULL)
        abort(); /* out of memory */
}

void fs_inodes_done(struct fs_inodes *inodes)
{
    struct fs_inode *next = NULL;
    for (struct fs_inode *inode = LIST_FIRST(&inodes->all); inode != NULL; inode = next) {
        next = LIST_NEXT(inode, link);
        fs_inodes_forget(inodes, inode, inode->lookups);
    }
}

struct fs_inode *fs_inodes_find(const struct fs_inodes *inodes, const char *path)
{
    struct fs_inode *const *found = tfind(&path, &inodes->by_path, atl_compare_texts);
    return found != NULL ? *found : NULL;
}

struct fs_inode *fs_inodes_look_up(struct fs_inodes *inodes, const char *path, mode_t mode)
{
    struct fs_inode *inode = fs_inodes_find(inodes, path);
    if (inode == NULL || (inode->mode & S_IFMT) != (mode & S_IFMT)) {
        inode = atl_new0(struct fs_inode);
        LIST_INSERT_HEAD(&inodes->all, inode, link);
        attach_inode(inodes, inode, path);
    }
    inode->mode = mode;
    inode->lookups++;
    return inode;
}

void fs_inodes_forget(struct fs_inodes *inodes, struct fs_inode *inode, uint64_t lookups)
{
    inode->lookups -= lookups;
    if (inode->lookups > 0)
        return;
    if (fs_inodes_find(inodes, inode->path) == inode)
        fs_inodes_detach(inodes, inode->path);
    LIST_REMOVE(inode, link);
    free(inode->path);
    free(inode);
}

void fs_inodes_detach(struct fs_inodes *inodes, const char *path)
{
    (void)tdelete(&path, &inodes->by_path, atl_compare_texts);
}

void fs_inodes_rename(struct fs_inodes *inodes, const char *from, const char *to)
{
    struct fs_inode *inode = fs_inodes_find(inodes, from);
    fs_inodes_detach(inodes, from);
    if (inode != NULL)
        attach_inode(inodes, inode, to);
}
