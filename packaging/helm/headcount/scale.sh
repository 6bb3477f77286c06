#!/bin/sh
# The chart's jobs run this before and after the pods change: scale.sh prepare|finish OPTION...
# NODES lists the nodes of the new revision, and NODES_BEFORE those of the running one.
set -eu

if [ "$1" = prepare ]; then
    # Argo CD renders each upgrade as an installation, and hides from the chart under which name it is installed.
    if [ -z "${NODES_BEFORE-}" ] && [ -n "${EARLIER_NAME-}" ] && getent hosts "$EARLIER_NAME-0.$EARLIER_NAME-nodes" >/dev/null; then
        echo "The cluster $EARLIER_NAME would be renamed, and start without its volumes. Set fullnameOverride: $EARLIER_NAME," \
            'or another name if this is a second cluster' >&2
        exit 1
    fi
    # Nothing is known to run at the first installation, or after all nodes were stopped.
    [ -n "${NODES_BEFORE-}" ] || exit 0
    set -- "$@" --from "$NODES_BEFORE"
fi

if headcount scale --help >/dev/null 2>&1; then
    exec headcount scale "$@" --to "$NODES"
fi

# An installation may keep its older image, as long as it has one group.
if echo "$NODES,${NODES_BEFORE-}" | tr , '\n' | grep -qv -e '^main=' -e '^$'; then
    echo 'This image lacks "headcount scale", which groups need. Set "image" to a later one' >&2
    exit 1
fi
echo 'This image lacks "headcount scale". If nodes have gone, remove them by CLUSTER FORGET'
