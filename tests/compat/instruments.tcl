# Directs the commands with which Redis's suite prepares and observes a server to the right nodes behind one address.
# one-address.md has the rules. HEADCOUNT_NODES lists the ports of the nodes, that of the primary first.

namespace eval instruments {
    variable ports $::env(HEADCOUNT_NODES)
    # The node that runs the counts of a block's main connection.
    variable counting $::env(HEADCOUNT_COUNTING_NODE)
    # The direct connection to each port.
    variable direct
    # The database that each connection of the suite has selected.
    variable database
}

rename redis ::instruments::connect
rename ::redis::__dispatch__raw__ ::redis::send_unchanged

# Most tests use only the main connection of their block. On the primary they would test no forwarding.
proc redis {host port args} {
    if {[info level] > 1 && [lindex [info level -1] 0] in {run_external_server_test reconnect}} {
        set port [lindex $::instruments::ports end]
    }
    ::instruments::connect $host $port {*}$args
}

# Sends a command to one node, in the database of the suite's connection `id`.
proc ::instruments::ask {port id method argv} {
    variable direct
    variable database
    if {![info exists direct($port)]} {
        connect 127.0.0.1 $port
        set direct($port) $::redis::id
    }
    if {$method in {debug object} && [info exists database($id)]} {
        ::redis::send_unchanged $direct($port) select $database($id)
    }
    ::redis::send_unchanged $direct($port) $method $argv
}

proc ::instruments::ask_primary {id method argv} {
    ask [lindex $::instruments::ports 0] $id $method $argv
}

# Returns the port of the node that answers BUSY, or else that of the last node.
proc ::instruments::find_busy_node {id} {
    foreach port $::instruments::ports {
        if {[catch {ask $port $id ping {}}]} break
    }
    return $port
}

# Returns the port of the node that has run a script since CONFIG RESETSTAT, or else that of the last node.
proc ::instruments::find_scripting_node {id} {
    foreach port $::instruments::ports {
        if {[regexp {cmdstat_eval(_ro)?:calls=[1-9]} [ask $port $id info commandstats]]} break
    }
    return $port
}

# Returns the port of the node whose INFO shows what the present test has done.
proc ::instruments::find_observed_node {id} {
    switch -glob -- $::cur_test {
        "UNLINK can reclaim memory *" {return $::instruments::counting}
        "Consistent eval error reporting *" {return [find_scripting_node $id]}
        default {return [lindex $::instruments::ports 0]}
    }
}

proc ::instruments::count_blocked {id} {
    getInfoProperty [ask_primary $id info clients] blocked_clients
}

# Sends a command, and waits for at most a second until it has a reply or blocks on the primary.
proc ::instruments::send_and_await_arrival {id method argv} {
    variable has_reply 0
    set blocked [count_blocked $id]
    ::redis::send_unchanged $id $method $argv
    fileevent $::redis::fd($id) readable "set ::instruments::has_reply 1; fileevent $::redis::fd($id) readable {}"
    set end [expr {[clock milliseconds] + 1000}]
    while {!$has_reply && [count_blocked $id] <= $blocked && [clock milliseconds] < $end} {
        after 1
        update
    }
    fileevent $::redis::fd($id) readable {}
}

proc ::redis::__dispatch__raw__ {id method argv} {
    set name [string tolower $method]
    if {$name eq "select"} {
        set ::instruments::database($id) $argv
    }
    if {$::redis::deferred($id) && [regexp {^(b[lrz]m?pop|blmove|xread|exec|p?unsubscribe)} $name]} {
        return [::instruments::send_and_await_arrival $id $method $argv]
    }
    # The named test has CONFIG SET in a transaction, where CLUSTER EACH is refused.
    if {$name ni {acl config debug function info object ping} || $::cur_test eq "MULTI with config error in tests/unit/multi.tcl"} {
        return [send_unchanged $id $method $argv]
    }
    switch -glob -- [string tolower "$name $argv"] {
        "config set notify-keyspace-events *" {}
        "config set *" - "config resetstat" - "acl setuser *" {
            return [send_unchanged $id cluster [list each $method {*}$argv]]
        }
        "debug set-*" - "debug pause-cron *" - "debug quicklist-packed-threshold *" {
            foreach port $::instruments::ports {
                ::instruments::ask $port $id $name $argv
            }
        }
        "ping " - "function stats" {
            if {[regexp {^Timedout .*(KILL|dead client)|^FUNCTION - test \w+ kill} $::cur_test]} {
                return [::instruments::ask [::instruments::find_busy_node $id] $id $name $argv]
            }
        }
        "object idletime *" - "object freq *" {
            if {[string match "RESTORE can set *" $::cur_test]} {
                return [::instruments::ask_primary $id $name $argv]
            }
        }
        "info *" {
            if {!$::redis::deferred($id)} {
                return [::instruments::ask [::instruments::find_observed_node $id] $id $name $argv]
            }
        }
        "debug object *" - "debug digest*" - "debug htstats-key *" - "debug reload*" - "debug loadaof" {
            if {!$::redis::deferred($id)} {
                return [::instruments::ask_primary $id $name $argv]
            }
        }
    }
    send_unchanged $id $method $argv
}
