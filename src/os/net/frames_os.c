/* frames_os.c - see frames_os.h. */
#include "os/net/frames_os.h"

#include <malloc.h>

#include "base/mem.h"
#include "base/poison.h"

#define SHIFT 12			/* smallest buffer: 4 KiB */
#define KEPT_MAX ((uint64_t)16 << 20)
#define TRIM_US 1000000
/*
 * A large frame must cost the others no stall: it grows by moving page tables, never by copying (malloc maps
 * each block from MAPPED on and must not raise that bound by itself), and is given back in steps.
 */
#define MAPPED (1 << 20)
/*
 * The kernel copies from a socket's pages slowly where the target lies a little behind the source, modulo a page (its
 * loads seem to depend on the stores right before): .34 s/GB were seen instead of .13. Clients that wait for each
 * answer begin a frame at the start of a page, and so does malloc a large block. So larger frames begin elsewhere.
 */
#define PAGE 4096u
#define PLACE 512u			/* of a frame in its page */
#define PLACED_MIN (32u << 10)
#define STEP_BYTES (2u << 20)
#define STEP_US 1000

struct frame_head {			/* in front of each frame */
	struct frame_head *next;	/* while it is kept, or going */
	uint32_t cap;			/* with this head */
	uint32_t used;			/* the most that ever lay in it, at least 4 KiB: so much of it is memory */
	_Alignas(16) uint32_t lead;	/* bytes of its block in front of this head */
};

#define LARGEST (UINT64_C(1) << (SHIFT + FRAMES_CLASSES - 1))
#define USED_MIN (1u << SHIFT)

static unsigned class_of(uint64_t bytes)
{
	unsigned k = 0;

	while (k < FRAMES_CLASSES && bytes > UINT64_C(1) << (SHIFT + k))
		k++;
	return k;
}

static struct frame_head *block_new(uint32_t cap)
{
	bool placed = cap >= PLACED_MIN;
	uint8_t *block = mem_resize(NULL, (size_t)cap + (placed ? PAGE : 0));
	uint32_t lead = placed ? (PLACE - (uint32_t)(uintptr_t)block - sizeof(struct frame_head)) % PAGE : 0;
	struct frame_head *h = (struct frame_head *)(void *)(block + lead);

	*h = (struct frame_head){ .cap = cap, .used = USED_MIN, .lead = lead };
	return h;
}

static void *block_of(struct frame_head *h)
{
	return (uint8_t *)h - h->lead;
}

static struct frame_head *block_resize(struct frame_head *h)
{
	uint32_t lead = h->lead;

	return (struct frame_head *)(void *)((uint8_t *)mem_resize(block_of(h), (size_t)lead + h->cap) + lead);
}

uint8_t *frames_new(struct frames *f, uint32_t len)
{
	uint64_t bytes = sizeof(struct frame_head) + (uint64_t)len;
	unsigned k = class_of(bytes < LARGEST ? bytes : LARGEST);
	struct frame_head *h;

	if (f->class[k].top) {
		struct frames_class *p = &f->class[k];

		h = p->top;
		p->top = h->next;
		p->n--;
		p->low = p->n < p->low ? p->n : p->low;
		f->kept_bytes -= h->cap;
		unpoison(h + 1, h->cap - sizeof *h);
	} else {
		h = block_new(1u << (SHIFT + k));
	}
	f->out_bytes += h->used;
	return (uint8_t *)(h + 1);
}

static struct frame_head *head_of(uint8_t *frame)
{
	return (struct frame_head *)(void *)frame - 1;
}

uint8_t *frames_grow(struct frames *f, uint8_t *frame, uint32_t got, uint32_t len)
{
	struct frame_head *h = head_of(frame);
	uint64_t most = sizeof *h + (uint64_t)len;

	(void)f;
	if (got < h->cap - sizeof *h || h->cap >= most)
		return frame;
	h->cap = (uint32_t)((uint64_t)h->cap * 2 < most ? (uint64_t)h->cap * 2 : most);
	h = block_resize(h);
	return (uint8_t *)(h + 1);
}

void frames_count(struct frames *f, uint8_t *frame, uint32_t bytes)
{
	struct frame_head *h = head_of(frame);

	if (bytes <= h->used)
		return;
	f->out_bytes += bytes - h->used;
	h->used = bytes;
}

void frames_complete(struct frames *f, uint8_t *frame, uint32_t len)
{
	frames_count(f, frame, len);
	poison(frame + len, frames_room(frame) - len);
}

uint64_t frames_used(const uint8_t *frame)
{
	return ((const struct frame_head *)(const void *)frame - 1)->used;
}

uint64_t frames_room(const uint8_t *frame)
{
	return ((const struct frame_head *)(const void *)frame - 1)->cap - sizeof(struct frame_head);
}

void frames_free(struct frames *f, uint8_t *frame)
{
	if (!frame)
		return;
	struct frame_head *h = head_of(frame);
	unsigned k = class_of(h->cap);

	f->out_bytes -= h->used;
	poison(frame, frames_room(frame));
	if (h->cap > LARGEST) {
		h->cap = h->used;
		f->going_bytes += h->cap;
		h->next = f->going;
		f->going = h;
		if (!h->next)
			f->loop->calls->timer_set(f->loop, &f->step, 0);
		return;
	}
	if (f->kept_bytes + h->cap > f->kept_bytes_max) {
		mem_free(block_of(h));
		return;
	}
	h->next = f->class[k].top;
	f->class[k].top = h;
	f->class[k].n++;
	f->kept_bytes += h->cap;
	if (!f->trim_armed) {
		f->trim_armed = true;
		f->loop->calls->timer_set(f->loop, &f->trim, TRIM_US);
	}
}

/* What was kept all the time since the last look goes back to the system. */
static void trim(struct loop_timer *t)
{
	struct frames *f = t->user;
	uint64_t freed = 0;

	for (unsigned k = 0; k < FRAMES_CLASSES; k++) {
		struct frames_class *p = &f->class[k];

		for (; p->low > 0; p->low--) {
			struct frame_head *h = p->top;

			p->top = h->next;
			p->n--;
			freed += h->cap;
			mem_free(block_of(h));
		}
		p->low = p->n;
	}
	f->kept_bytes -= freed;
	f->trim_armed = f->kept_bytes > 0;
	if (f->trim_armed)
		f->loop->calls->timer_set(f->loop, &f->trim, TRIM_US);
	if (freed > 0)
		malloc_trim(0);
}

/* Shortens what is going by a step, or frees it; its pages go back to the system. */
static void step(struct loop_timer *t)
{
	struct frames *f = t->user;
	struct frame_head *h = f->going;

	if (h->cap <= STEP_BYTES + sizeof *h) {
		f->going_bytes -= h->cap;
		f->going = h->next;
		mem_free(block_of(h));
	} else {
		f->going_bytes -= STEP_BYTES;
		h->cap -= STEP_BYTES;
		f->going = block_resize(h);
	}
	if (f->going)
		f->loop->calls->timer_set(f->loop, &f->step, STEP_US);
	f->on_gone(f->ctx);
}

void frames_init(struct frames *f, struct loop *loop, void (*on_gone)(void *ctx), void *ctx)
{
	*f = (struct frames){ .loop = loop, .trim.fire = trim, .step.fire = step, .on_gone = on_gone, .ctx = ctx };
	f->kept_bytes_max = KEPT_MAX;
	f->trim.user = f->step.user = f;
	mallopt(M_MMAP_THRESHOLD, MAPPED);
	/* WHY: with the default of 128 KiB, the heap shrinks and grows again between two requests. */
	mallopt(M_TRIM_THRESHOLD, 2 * MAPPED);	/* a response and what it was made from */
}
