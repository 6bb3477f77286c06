# Print an optspec for argparse to handle cmd's options that are independent of any subcommand.
function __fish_headcount_global_optspecs
    string join \n
end

function __fish_headcount_needs_command
    # Figure out if the current invocation already has a command.
    set -l cmd (commandline -opc)
    set -e cmd[1]
    argparse -s (__fish_headcount_global_optspecs) -- $cmd 2>/dev/null
    or return
    if set -q argv[1]
        # Also print the command, so this can be used to figure out what it is.
        echo $argv[1]
        return 1
    end
    return 0
end

function __fish_headcount_using_subcommand
    set -l cmd (__fish_headcount_needs_command)
    test -z "$cmd"
    and return 1
    contains -- $cmd[1] $argv
end

complete -c headcount -n "__fish_headcount_needs_command" -f -a "demo" -d 'Run three nodes on this machine, with some traffic'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "status" -d 'Show the whole cluster: its problems and what to do, its groups, nodes and moves'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "ping" -d 'Check that a running server serves clients and can write to its disk'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "import" -d 'Copy an RDB or append-only file of Redis or Valkey to a running server'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "follow" -d 'Copy the data of a running Redis or Valkey, and then its changes; or the reverse'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "compare" -d 'List the keys that differ between a running Redis or Valkey and Headcount'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "export" -d 'Write all keys to standard output as an RDB file, which Redis and Valkey load'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "dump" -d 'Write a backup of all keys to standard output'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "restore" -d 'Merge a backup into the data of a running server; with --new, replace its keys'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "rebalance" -d 'Spread the keys of a cluster over its groups of nodes'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "leave" -d 'Take a running node out of its cluster, and shut it down'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "scale" -d 'Fit a cluster to the nodes that an orchestrator such as Kubernetes runs'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "check" -d 'Check the files in a data directory, or a backup'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "repair" -d 'Copy what is intact in a data directory to a new one'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "container" -d 'Run the command of a container: the entry point of the image'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "healthcheck" -d 'Check the server of a container, without its password: the health check of the image'
complete -c headcount -n "__fish_headcount_needs_command" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'
complete -c headcount -n "__fish_headcount_using_subcommand demo" -l port -d 'The first of three client ports, or 0 for free ones. The default is 6379, if these ports are free' -r
complete -c headcount -n "__fish_headcount_using_subcommand demo" -l http-port -d 'The first of three ports for the dashboard, or 0 for free ones. The default is 8080' -r
complete -c headcount -n "__fish_headcount_using_subcommand demo" -l no-traffic -d 'Start with the traffic paused, and so without any keys'
complete -c headcount -n "__fish_headcount_using_subcommand status" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand status" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand status" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand status" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand status" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand status" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand status" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand status" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand status" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand status" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand status" -l watch -d 'Show it again every second, until you press Ctrl-C'
complete -c headcount -n "__fish_headcount_using_subcommand status" -l json -d 'Print one line of JSON instead; with --watch, one every second'
complete -c headcount -n "__fish_headcount_using_subcommand status" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand status" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand ping" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand ping" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand ping" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand ping" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand ping" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand import" -l pattern -d 'Take only the keys that match, as in SCAN' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -l prefix -d 'In Headcount, the names of the keys begin with this prefix' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -l db-map -d 'Database FROM of Redis is database TO of Headcount. May be repeated' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand import" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand import" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand import" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand import" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand import" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand import" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand import" -l keep-existing -d 'Skip keys that the server has already'
complete -c headcount -n "__fish_headcount_using_subcommand import" -l replace -d 'Replace keys that the server has already'
complete -c headcount -n "__fish_headcount_using_subcommand import" -l accept-loss -d 'Import as much as possible of a damaged file, or of one with data that Headcount lacks'
complete -c headcount -n "__fish_headcount_using_subcommand import" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand import" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l dir -d 'Where follow keeps its own copy of the data. The default is headcount/follow in $XDG_STATE_HOME or ~/.local/state' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l memory -d 'Refuse to copy more than this, such as 4gb' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-cacert -d 'The authority of Redis\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-cert -d 'A client certificate, if Redis asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-sni -d 'The name in Redis\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l pattern -d 'Take only the keys that match, as in SCAN' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l prefix -d 'In Headcount, the names of the keys begin with this prefix' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l db-map -d 'Database FROM of Redis is database TO of Headcount. May be repeated' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand follow" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l again -d 'Copy everything again. This replaces what clients of Headcount have written to these keys'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l back -d 'Copy Headcount\'s data and changes to Redis instead'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l accept-loss -d 'With --back: also copy members with expiry times that Redis cannot hold. Once follow has ended, these members never expire in Redis'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l source-insecure -d 'Do not verify Redis\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand follow" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l sample -d 'Compare this many random keys instead of all' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-cacert -d 'The authority of Redis\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-cert -d 'A client certificate, if Redis asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-sni -d 'The name in Redis\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l pattern -d 'Take only the keys that match, as in SCAN' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l prefix -d 'In Headcount, the names of the keys begin with this prefix' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l db-map -d 'Database FROM of Redis is database TO of Headcount. May be repeated' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand compare" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l source-insecure -d 'Do not verify Redis\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand compare" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand export" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand export" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand export" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand export" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand export" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand export" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand export" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand export" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand export" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand export" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand export" -l field-deadlines -d 'Include the expiry times of hash fields. Only Redis 7.4 and later load such a file'
complete -c headcount -n "__fish_headcount_using_subcommand export" -l accept-loss -d 'Write the file although Redis would lose limits, linearizable keys or the expiry times of members'
complete -c headcount -n "__fish_headcount_using_subcommand export" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand export" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand dump" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand dump" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand dump" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand dump" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l own-group -d 'Read only the keys of this node\'s group, without linearizable keys'
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand dump" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l group -d 'Restore only the keys of this group. May be repeated' -r
complete -c headcount -n "__fish_headcount_using_subcommand restore" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand restore" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand restore" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand restore" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l new -d 'Overwrite existing keys with those of the backup, instead of merging'
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l lost -d 'Use this if the nodes have started empty since the backup, but do not report data-lost. On nodes that have kept their data, it undoes deletions and can count twice'
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand restore" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l weight -d 'Give the group this many shares of the key slots. Other groups have one share' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l drain -d 'Move all keys out of the group, so that it can be switched off' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l dry-run -d 'Only show what would move'
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand rebalance" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l timeout -d 'Give up, and keep the node, if it has not handed everything over after this time' -r
complete -c headcount -n "__fish_headcount_using_subcommand leave" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand leave" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand leave" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand leave" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand leave" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l from -d 'For prepare: the nodes that run now, as GROUP=HOST:CLUSTER-PORT, with commas' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l to -d 'The nodes that are to run' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l among -d 'For finish: remove only members whose address matches' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l timeout -d 'Give up after this time, except during a move' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -s h -l host -d 'The host. The default is 127.0.0.1' -r -f -a "(__fish_print_hostnames)"
complete -c headcount -n "__fish_headcount_using_subcommand scale" -s p -l port -d 'The client port. The default is 6379' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -s s -l socket -d 'A Unix socket, instead of host and port' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l user -d 'The user to log in as' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -s a -l pass -d 'The password. The variable REDISCLI_AUTH keeps it out of process lists' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l cacert -d 'The authority of the server\'s certificate, if the system lacks it' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l cacertdir -d 'A directory of such authorities' -r -f -a "(__fish_complete_directories)"
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l cert -d 'A client certificate, if the server asks for one' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l key -d 'The private key of that certificate' -r -F
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l sni -d 'The name in the server\'s certificate, if it is not the host' -r
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l tls -d 'Connect by TLS'
complete -c headcount -n "__fish_headcount_using_subcommand scale" -l insecure -d 'Do not verify the server\'s certificate'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "demo" -d 'Run three nodes on this machine, with some traffic'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "status" -d 'Show the whole cluster: its problems and what to do, its groups, nodes and moves'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "ping" -d 'Check that a running server serves clients and can write to its disk'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "import" -d 'Copy an RDB or append-only file of Redis or Valkey to a running server'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "follow" -d 'Copy the data of a running Redis or Valkey, and then its changes; or the reverse'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "compare" -d 'List the keys that differ between a running Redis or Valkey and Headcount'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "export" -d 'Write all keys to standard output as an RDB file, which Redis and Valkey load'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "dump" -d 'Write a backup of all keys to standard output'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "restore" -d 'Merge a backup into the data of a running server; with --new, replace its keys'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "rebalance" -d 'Spread the keys of a cluster over its groups of nodes'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "leave" -d 'Take a running node out of its cluster, and shut it down'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "scale" -d 'Fit a cluster to the nodes that an orchestrator such as Kubernetes runs'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "check" -d 'Check the files in a data directory, or a backup'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "repair" -d 'Copy what is intact in a data directory to a new one'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "container" -d 'Run the command of a container: the entry point of the image'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "healthcheck" -d 'Check the server of a container, without its password: the health check of the image'
complete -c headcount -n "__fish_headcount_using_subcommand help; and not __fish_seen_subcommand_from demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help" -f -a "help" -d 'Print this message or the help of the given subcommand(s)'

# Generated by `UPDATE_EXPECT=1 cargo test --test library command_line`.
