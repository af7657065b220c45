/* screen.c - see screen.h. */
#include "screen.h"

#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#define HOME "\033[H"
#define ERASE_BELOW "\033[J"
#define DEFAULT_ROWS 24
#define DEFAULT_COLUMNS 80

static struct termios saved;
static bool reads_keys;

static void restore(void)
{
	(void)tcsetattr(STDIN_FILENO, TCSANOW, &saved);
}

/* A shell resets the modes when the command is suspended, so they are set before each wait. */
static void read_single_keys(void)
{
	struct termios modes = saved;

	modes.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	modes.c_cc[VMIN] = 1;
	modes.c_cc[VTIME] = 0;
	(void)tcsetattr(STDIN_FILENO, TCSANOW, &modes);
}

void screen_open(void)
{
	reads_keys = tcgetattr(STDIN_FILENO, &saved) == 0 && atexit(restore) == 0;
	if (reads_keys)
		read_single_keys();
}

static struct winsize get_size(void)
{
	struct winsize size;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 || size.ws_col == 0)
		return (struct winsize){ .ws_row = DEFAULT_ROWS, .ws_col = DEFAULT_COLUMNS };
	return size;
}

int screen_rows(void)
{
	return get_size().ws_row;
}

/* Long lines wrap, since the end of a finding is what names the client. */
void screen_draw(const char *text)
{
	struct winsize size = get_size();
	size_t rows_left = size.ws_row - 1U;

	fputs(HOME ERASE_BELOW, stdout);
	while (*text) {
		size_t len = strcspn(text, "\n"), rows = len > 0 ? (len - 1) / size.ws_col + 1 : 1;

		if (rows > rows_left)
			break;
		rows_left -= rows;
		printf("%.*s\n", (int)len, text);
		text += len + (text[len] == '\n');
	}
	fflush(stdout);
}

char screen_wait_for_key(int ms)
{
	struct pollfd input = { .fd = reads_keys ? STDIN_FILENO : -1, .events = POLLIN };
	char key = 0;

	if (reads_keys)
		read_single_keys();
	if (poll(&input, 1, ms) > 0 && read(STDIN_FILENO, &key, 1) != 1)
		reads_keys = false;
	return key;
}
