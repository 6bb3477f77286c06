_headcount() {
    local i cur prev opts cmd
    COMPREPLY=()
    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
        cur="$2"
    else
        cur="${COMP_WORDS[COMP_CWORD]}"
    fi
    prev="$3"
    cmd=""
    opts=""

    for i in "${COMP_WORDS[@]:0:COMP_CWORD}"
    do
        case "${cmd},${i}" in
            ",$1")
                cmd="headcount"
                ;;
            headcount,check)
                cmd="headcount__subcmd__check"
                ;;
            headcount,compare)
                cmd="headcount__subcmd__compare"
                ;;
            headcount,container)
                cmd="headcount__subcmd__container"
                ;;
            headcount,demo)
                cmd="headcount__subcmd__demo"
                ;;
            headcount,dump)
                cmd="headcount__subcmd__dump"
                ;;
            headcount,export)
                cmd="headcount__subcmd__export"
                ;;
            headcount,follow)
                cmd="headcount__subcmd__follow"
                ;;
            headcount,healthcheck)
                cmd="headcount__subcmd__healthcheck"
                ;;
            headcount,help)
                cmd="headcount__subcmd__help"
                ;;
            headcount,import)
                cmd="headcount__subcmd__import"
                ;;
            headcount,leave)
                cmd="headcount__subcmd__leave"
                ;;
            headcount,ping)
                cmd="headcount__subcmd__ping"
                ;;
            headcount,rebalance)
                cmd="headcount__subcmd__rebalance"
                ;;
            headcount,repair)
                cmd="headcount__subcmd__repair"
                ;;
            headcount,restore)
                cmd="headcount__subcmd__restore"
                ;;
            headcount,scale)
                cmd="headcount__subcmd__scale"
                ;;
            headcount,status)
                cmd="headcount__subcmd__status"
                ;;
            headcount__subcmd__help,check)
                cmd="headcount__subcmd__help__subcmd__check"
                ;;
            headcount__subcmd__help,compare)
                cmd="headcount__subcmd__help__subcmd__compare"
                ;;
            headcount__subcmd__help,container)
                cmd="headcount__subcmd__help__subcmd__container"
                ;;
            headcount__subcmd__help,demo)
                cmd="headcount__subcmd__help__subcmd__demo"
                ;;
            headcount__subcmd__help,dump)
                cmd="headcount__subcmd__help__subcmd__dump"
                ;;
            headcount__subcmd__help,export)
                cmd="headcount__subcmd__help__subcmd__export"
                ;;
            headcount__subcmd__help,follow)
                cmd="headcount__subcmd__help__subcmd__follow"
                ;;
            headcount__subcmd__help,healthcheck)
                cmd="headcount__subcmd__help__subcmd__healthcheck"
                ;;
            headcount__subcmd__help,help)
                cmd="headcount__subcmd__help__subcmd__help"
                ;;
            headcount__subcmd__help,import)
                cmd="headcount__subcmd__help__subcmd__import"
                ;;
            headcount__subcmd__help,leave)
                cmd="headcount__subcmd__help__subcmd__leave"
                ;;
            headcount__subcmd__help,ping)
                cmd="headcount__subcmd__help__subcmd__ping"
                ;;
            headcount__subcmd__help,rebalance)
                cmd="headcount__subcmd__help__subcmd__rebalance"
                ;;
            headcount__subcmd__help,repair)
                cmd="headcount__subcmd__help__subcmd__repair"
                ;;
            headcount__subcmd__help,restore)
                cmd="headcount__subcmd__help__subcmd__restore"
                ;;
            headcount__subcmd__help,scale)
                cmd="headcount__subcmd__help__subcmd__scale"
                ;;
            headcount__subcmd__help,status)
                cmd="headcount__subcmd__help__subcmd__status"
                ;;
            *)
                ;;
        esac
    done

    case "${cmd}" in
        headcount)
            opts="demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 1 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__check)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__compare)
            opts="-h -p -s -a --sample --source-cacert --source-cacertdir --source-cert --source-key --source-sni --source-insecure --pattern --prefix --db-map --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --sample)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --source-cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pattern)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --prefix)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --db-map)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__container)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__demo)
            opts="--port --http-port --no-traffic"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --http-port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__dump)
            opts="-h -p -s -a --own-group --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__export)
            opts="-h -p -s -a --field-deadlines --accept-loss --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__follow)
            opts="-h -p -s -a --again --dir --memory --back --accept-loss --source-cacert --source-cacertdir --source-cert --source-key --source-sni --source-insecure --pattern --prefix --db-map --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --dir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --memory)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --source-cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --source-sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pattern)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --prefix)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --db-map)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__healthcheck)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help)
            opts="demo status ping import follow compare export dump restore rebalance leave scale check repair container healthcheck help"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__check)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__compare)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__container)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__demo)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__dump)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__export)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__follow)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__healthcheck)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__help)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__import)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__leave)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__ping)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__rebalance)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__repair)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__restore)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__scale)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__help__subcmd__status)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 3 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__import)
            opts="-h -p -s -a --keep-existing --replace --accept-loss --pattern --prefix --db-map --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --pattern)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --prefix)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --db-map)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__leave)
            opts="-h -p -s -a --timeout --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --timeout)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__ping)
            opts="-h -p -s -a --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__rebalance)
            opts="-h -p -s -a --weight --drain --dry-run --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --weight)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --drain)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__repair)
            opts=""
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__restore)
            opts="-h -p -s -a --new --lost --group --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --group)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__scale)
            opts="-h -p -s -a --from --to --among --timeout --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure prepare finish"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --from)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --to)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --among)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --timeout)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
        headcount__subcmd__status)
            opts="-h -p -s -a --watch --json --host --port --socket --user --pass --tls --cacert --cacertdir --cert --key --sni --insecure"
            if [[ ${cur} == -* || ${COMP_CWORD} -eq 2 ]] ; then
                mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
                return 0
            fi
            case "${prev}" in
                --host)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -h)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --port)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -p)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --socket)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -s)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --user)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --pass)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                -a)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --cacertdir)
                    COMPREPLY=()
                    if [[ "${BASH_VERSINFO[0]}" -ge 4 ]]; then
                        compopt -o plusdirs
                    fi
                    return 0
                    ;;
                --cert)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --key)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                --sni)
                    mapfile -t COMPREPLY < <(compgen -f "${cur}")
                    return 0
                    ;;
                *)
                    COMPREPLY=()
                    ;;
            esac
            mapfile -t COMPREPLY < <(compgen -W "${opts}" -- "${cur}")
            return 0
            ;;
    esac
}

if [[ "${BASH_VERSINFO[0]}" -eq 4 && "${BASH_VERSINFO[1]}" -ge 4 || "${BASH_VERSINFO[0]}" -gt 4 ]]; then
    complete -F _headcount -o nosort -o bashdefault -o default headcount
else
    complete -F _headcount -o bashdefault -o default headcount
fi

# Generated by `UPDATE_EXPECT=1 cargo test --test library command_line`.
