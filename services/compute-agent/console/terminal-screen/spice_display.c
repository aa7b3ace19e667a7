/* Shows the screen as a QXL device. The library calls the callbacks from a thread of its own. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "spice_parts.h"

constexpr int PIXEL_SIZE = 4;

/* A copy of some lines of the screen. The library releases it. */
struct update {
    QXLDrawable drawable;
    QXLImage image;
    uint32_t pixels[];
};

static QXLInstance display;
static struct update *_Atomic waiting;

static void on_attached(QXLInstance *)
{
}

static void on_compression(QXLInstance *, int)
{
}

static void get_init_info(QXLInstance *, QXLDevInitInfo *info)
{
    *info = (QXLDevInitInfo){.num_memslots_groups = 1,
                             .num_memslots = 1,
                             .memslot_gen_bits = 1,
                             .memslot_id_bits = 1,
                             .n_surfaces = 1};
}

static int get_command(QXLInstance *, QXLCommandExt *command)
{
    struct update *update = atomic_exchange(&waiting, NULL);
    if (update != NULL)
        *command = (QXLCommandExt){.cmd = {.type = QXL_CMD_DRAW, .data = (uintptr_t)update}};
    return update != NULL;
}

static int request_notification(QXLInstance *)
{
    return atomic_load(&waiting) == NULL;
}

/* The release information is the first member of the update. */
static void release_update(QXLInstance *, QXLReleaseInfoExt release)
{
    free(release.info);
}

static int get_cursor_command(QXLInstance *, QXLCommandExt *)
{
    return 0;
}

static int request_cursor_notification(QXLInstance *)
{
    return 1;
}

static int flush_resources(QXLInstance *)
{
    return 0;
}

bool screen_spice_add_display(SpiceServer *server, const struct screen *screen)
{
    static const QXLInterface interface = {
        .base = {SPICE_INTERFACE_QXL, "terminal", SPICE_INTERFACE_QXL_MAJOR, SPICE_INTERFACE_QXL_MINOR},
        .attached_worker = on_attached,
        .set_compression_level = on_compression,
        .get_init_info = get_init_info,
        .get_command = get_command,
        .req_cmd_notification = request_notification,
        .release_resource = release_update,
        .get_cursor_command = get_cursor_command,
        .req_cursor_notification = request_cursor_notification,
        .flush_resources = flush_resources,
    };
    display.base.sif = &interface.base;
    if (spice_server_add_interface(server, &display.base) != 0)
        return false;
    QXLDevMemSlot all_memory = {.virt_end = UINTPTR_MAX};
    QXLDevSurfaceCreate surface = {
        .width = (uint32_t)screen->width,
        .height = (uint32_t)screen->height,
        .stride = -screen->width * PIXEL_SIZE,
        .format = SPICE_SURFACE_FMT_32_xRGB,
        .mouse_mode = 1,
        .mem = (uintptr_t)atl_alloc0((size_t)screen->width * (size_t)screen->height * PIXEL_SIZE)};
    spice_qxl_add_memslot(&display, &all_memory);
    spice_qxl_create_primary_surface(&display, 0, &surface);
    return true;
}

bool screen_spice_update_display(struct screen *screen)
{
    int top = 0;
    int bottom = 0;
    if (atomic_load(&waiting) != NULL)
        return false;
    if (!screen_draw(screen, &top, &bottom))
        return true;
    size_t width = (size_t)screen->width;
    size_t size = width * (size_t)(bottom - top) * PIXEL_SIZE;
    struct update *update = atl_alloc0(sizeof *update + size);
    memcpy(update->pixels, screen->pixels + width * (size_t)top, size);
    update->image.descriptor = (QXLImageDescriptor){
        .type = SPICE_IMAGE_TYPE_BITMAP, .width = (uint32_t)width, .height = (uint32_t)(bottom - top)};
    update->image.bitmap = (QXLBitmap){.format = SPICE_BITMAP_FMT_32BIT,
                                       .flags = QXL_BITMAP_DIRECT | QXL_BITMAP_TOP_DOWN,
                                       .x = (uint32_t)width,
                                       .y = (uint32_t)(bottom - top),
                                       .stride = (uint32_t)width * PIXEL_SIZE,
                                       .data = (uintptr_t)update->pixels};
    update->drawable = (QXLDrawable){.type = QXL_DRAW_COPY,
                                     .effect = QXL_EFFECT_OPAQUE,
                                     .bbox = {.top = top, .bottom = bottom, .right = screen->width},
                                     .surfaces_dest = {-1, -1, -1},
                                     .u.copy = {.src_bitmap = (uintptr_t)&update->image,
                                                .src_area = {.bottom = bottom - top, .right = screen->width},
                                                .rop_descriptor = SPICE_ROPD_OP_PUT}};
    atomic_store(&waiting, update);
    spice_qxl_wakeup(&display);
    return true;
}
