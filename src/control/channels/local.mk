# The control plane's side of channels.
src_control_libcontrol_a_SOURCES += %D%/channels.c %D%/channels.h %D%/configuration.c %D%/configuration.h \
	%D%/defaults.c %D%/defaults.h %D%/driver.c %D%/driver.h %D%/group.c %D%/group.h %D%/problems.c \
	%D%/request.c %D%/request.h %D%/status.c %D%/status.h %D%/subject.c %D%/subject.h \
	src/control/api/channels/admission.c src/control/api/channels/channel_routes.h \
	src/control/api/channels/checks.c src/control/api/channels/handlers.c src/control/api/channels/shapes.c \
	src/control/operations/channels.c src/control/operations/channels.h \
	src/control/launcher/channel_launcher.h src/control/launcher/local_channel.c \
	src/control/kubernetes/channels.c
EXTRA_DIST += proto/control/channel.def
moldau_SOURCES += tools/control/channels.c tools/control/channels.h tools/control/channels_request.c \
	tools/control/channels_show.c
