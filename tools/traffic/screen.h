/* screen.h - a page in the terminal that is redrawn in place, and single keys. */
#ifndef TOOLS_TRAFFIC_SCREEN_H
#define TOOLS_TRAFFIC_SCREEN_H

/* Keys are read without a line break from now on, if the standard input is a terminal. The exit undoes it. */
void screen_open(void);
int screen_rows(void);
/* Replaces the page. What does not fit is left out. */
void screen_draw(const char *text);
/* The key that was pressed, or 0 after so long or after a signal. */
char screen_wait_for_key(int ms);

#endif
