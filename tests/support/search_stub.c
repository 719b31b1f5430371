// A Redis module that only remembers the definitions of the search module, whose current versions Debian lacks.
#include <stdio.h>
#include <string.h>

typedef int Handler(void *context, void **args, int count);
static int (*create_command)(void *, const char *, Handler *, const char *, int, int, int);
static void (*set_attributes)(void *, const char *, int, int);
static const char *(*text_of)(void *, size_t *);
static int (*reply_text)(void *, const char *);
static int (*reply_error)(void *, const char *);
static int (*reply_status)(void *, const char *);
static int (*reply_array)(void *, long);

enum { COUNT_MAX = 64, LINE_BYTES = 256 };
static char indexes[COUNT_MAX][LINE_BYTES], commands[COUNT_MAX][LINE_BYTES];
static int index_count, command_count;

static int remember(void *context, void **args, int count) {
  char *line = commands[command_count++];
  for (int i = 0; i < count; i++) line += sprintf(line, i == 0 ? "%s" : " %s", text_of(args[i], NULL));
  return reply_status(context, "OK");
}
static int create(void *context, void **args, int count) {
  const char *name = text_of(args[1], NULL);
  for (int i = 0; i < index_count; i++) {
    if (strcmp(indexes[i], name) == 0) return reply_error(context, "Index already exists");
  }
  strcpy(indexes[index_count++], name);
  return remember(context, args, count);
}
static int reply_lines(void *context, char lines[][LINE_BYTES], int count) {
  reply_array(context, count);
  for (int i = 0; i < count; i++) reply_text(context, lines[i]);
  return 0;
}
static int list_indexes(void *context, void **args, int count) {
  return reply_lines(context, indexes, index_count);
}
static int list_commands(void *context, void **args, int count) {
  return reply_lines(context, commands, command_count);
}

int RedisModule_OnLoad(void *context, void **args, int count) {
  int (*find)(const char *, void *) = *(void **)context;
  find("RedisModule_CreateCommand", &create_command);
  find("RedisModule_SetModuleAttribs", &set_attributes);
  find("RedisModule_StringPtrLen", &text_of);
  find("RedisModule_ReplyWithCString", &reply_text);
  find("RedisModule_ReplyWithError", &reply_error);
  find("RedisModule_ReplyWithSimpleString", &reply_status);
  find("RedisModule_ReplyWithArray", &reply_array);
  set_attributes(context, "search", 20000, 1);
  create_command(context, "FT.CREATE", create, "write", 0, 0, 0);
  create_command(context, "FT.ALTER", remember, "write", 0, 0, 0);
  create_command(context, "FT.ALIASUPDATE", remember, "write", 0, 0, 0);
  create_command(context, "FT._LIST", list_indexes, "readonly", 0, 0, 0);
  create_command(context, "STUB.COMMANDS", list_commands, "readonly", 0, 0, 0);
  return 0;
}
