#!/bin/bash
# The steps inside a node of Kubernetes. Each can be interrupted and repeated.
#
# The guest agent runs `bash -s STEP`. Standard input has the variables in capitals, and then this file.
# A step writes its result to descriptor 3. All other output is shown only after a failure.
# shellcheck disable=SC2153
set -euo pipefail
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root DEBIAN_FRONTEND=noninteractive
export KUBECONFIG=/etc/kubernetes/admin.conf
state=/var/lib/atoll-kubernetes
pki=/etc/kubernetes/pki
patches=/etc/kubernetes/patches
# A proxy serves only downloads from outside. kubeadm would copy it from the environment into the control plane.
direct=localhost,127.0.0.1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16

put() { mkdir -p "${1%/*}" && cat >"$1"; }
fetch() {
    curl --proxy "$PROXY" --noproxy $direct --fail --silent --show-error --location --retry 3 --speed-limit 1 \
        --speed-time 120 "$@"
}
pause_image() { kubeadm config images list --kubernetes-version "$VERSION" | grep /pause:; }

etcd() {
    etcdctl --endpoints "${endpoint:-https://127.0.0.1:2379}" --dial-timeout 15s --command-timeout 15s \
        --cacert $pki/etcd/ca.crt --cert $pki/etcd/peer.crt --key $pki/etcd/peer.key "$@"
}

retry() {
    local end=$((SECONDS + 600))
    until "$@"; do
        ((SECONDS < end)) || return
        sleep 3
    done
}

# Sets `device` and `own`. The virtual address is a /32, and may be on this node.
find_interface() {
    device=$(ip -4 route show default | sed -n '1s/.* dev \([^ ]*\).*/\1/p')
    own=$(ip -4 -o address show dev "$device" | awk '$4 !~ /\/32$/ && !seen++ { sub("/.*", "", $4); print $4 }')
}

install_programs() {
    local name url sum
    for name; do
        ! grep -qsxF "$VERSION" "$state/$name.version" || continue
        url=$PROGRAMS/v$VERSION/bin/linux/$(dpkg --print-architecture)/$name
        echo "downloading $url"
        sum=$(fetch "$url.sha256")
        fetch --output $state/download "$url"
        sha256sum --check <<<"${sum%% *} $state/download"
        chmod 755 $state/download
        mv $state/download "/usr/local/bin/$name"
        sync
        echo "$VERSION" >"$state/$name.version"
    done
}

# containerd 1 ignores the file unless it has a table of hosts.
choose_registry() {
    printf 'server = "%s"\n[host."%s"]\n' "$REGISTRY" "$REGISTRY" | put /etc/containerd/certs.d/registry.k8s.io/hosts.toml
}

# It also replaces the proxy that cloud-init has given to apt.
choose_proxy() {
    local unit=/etc/systemd/system/containerd.service.d/proxy.conf apt=/etc/apt/apt.conf.d/90cloud-init-aptproxy
    if [ -n "$PROXY" ]; then
        printf 'Acquire::%s::Proxy "%s";\n' http "$PROXY" https "$PROXY" | put $apt
        printf '[Service]\nEnvironment=HTTP_PROXY=%s HTTPS_PROXY=%s NO_PROXY=%s\n' "$PROXY" "$PROXY" $direct | put $unit
    elif [ -e $unit ]; then
        rm -f $unit $apt
    fi
    systemctl daemon-reload
}

configure_debians_containerd() {
    put /etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$(pause_image)"
cni.bin_dir = "/opt/cni/bin"
registry.config_path = "/etc/containerd/certs.d"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = true
END
}

# Debian's package still supplies runc and the unit.
install_containerd() {
    local sum
    if ! grep -qsxF "$CONTAINERD" $state/containerd.url; then
        echo "downloading $CONTAINERD"
        sum=$(fetch "$CONTAINERD.sha256sum")
        fetch --output $state/download "$CONTAINERD"
        sha256sum --check <<<"${sum%% *} $state/download"
        tar -xzf $state/download -C /usr/local
        rm $state/download
        sync
        echo "$CONTAINERD" >$state/containerd.url
    fi
    printf '[Service]\nExecStart=\nExecStart=/usr/local/bin/containerd\n' |
        put /etc/systemd/system/containerd.service.d/atoll.conf
    put /etc/containerd/config.toml <<END
version = 3
[plugins."io.containerd.cri.v1.images"]
pinned_images.sandbox = "$(pause_image)"
registry.config_path = "/etc/containerd/certs.d"
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = true
END
    systemctl daemon-reload
}

step_packages() {
    local packages=(ca-certificates curl openssl iptables containerd containernetworking-plugins)
    [ "$ROLE" = worker ] || packages+=(keepalived etcd-client)
    retry test -e /run/cloud-init/result.json
    retry dpkg --configure --pending
    choose_proxy
    apt-get update
    apt-get install --yes --no-install-recommends -o DPkg::Lock::Timeout=600 "${packages[@]}"
}

# Prints "joined" if the node is in the cluster already.
step_install() {
    if [ -e $state/joined ]; then
        echo joined >&3
        return
    fi
    install_programs kubeadm kubelet kubectl
    printf '%s\n' overlay br_netfilter | put /etc/modules-load.d/kubernetes.conf
    put /etc/sysctl.d/90-kubernetes.conf <<<'net.ipv4.ip_forward = 1'
    mkdir -p /opt/cni/bin $patches
    cp -f /usr/lib/cni/{bridge,host-local,loopback,portmap} /opt/cni/bin
    choose_registry
    if [ -n "$CONTAINERD" ]; then install_containerd; else configure_debians_containerd; fi
    put /etc/systemd/system/kubelet.service <<'END'
[Unit]
Wants=network-online.target
After=network-online.target containerd.service
[Service]
EnvironmentFile=/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \
    --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
[Install]
WantedBy=multi-user.target
END
    systemctl enable kubelet containerd
    systemctl restart systemd-modules-load systemd-sysctl containerd
    [ ! -e $state/kubeadm.yaml ] || kubeadm reset --force
}

# The address moves to a node whose API server is ready.
share_address() {
    put /etc/keepalived/keepalived.conf <<END
global_defs {
    enable_script_security
    script_user nobody
}
vrrp_script api {
    script "/usr/bin/curl --fail --silent --insecure https://127.0.0.1:6443/readyz"
    interval 5
    fall 2
    weight -50
}
vrrp_instance api {
    interface $device
    virtual_router_id ${ADDRESS##*.}
    virtual_ipaddress {
        $ADDRESS/32
    }
    track_script {
        api
    }
}
END
    systemctl restart keepalived
}

begin_config() {
    cat <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: $1
timeouts: {controlPlaneComponentHealthCheck: 10m, kubernetesAPICall: 5m, etcdAPICall: 5m, upgradeManifests: 10m}
END
}

describe_node() {
    cat <<END
patches: {directory: $patches}
nodeRegistration:
  name: "$NODE"
  ignorePreflightErrors: [NumCPU]
  kubeletExtraArgs:
  - {name: node-ip, value: "$own"}
  - {name: provider-id, value: "proxmox://$CLUSTER/$VMID"}
  - {name: node-labels, value: "topology.kubernetes.io/region=$CLUSTER,topology.kubernetes.io/zone=$ZONE"}
END
}

describe_cluster() {
    cat <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: "$CLUSTER"
kubernetesVersion: v$VERSION
controlPlaneEndpoint: "$ADDRESS:6443"
certificatesDir: $pki
encryptionAlgorithm: ECDSA-P256
networking: {podSubnet: "$POD_RANGE", serviceSubnet: "$SERVICE_RANGE"}
END
}

step_init() {
    find_interface
    put $state/kubeadm.yaml <<END
$(begin_config InitConfiguration && describe_node)
localAPIEndpoint: {advertiseAddress: "$own"}
bootstrapTokens: [{ttl: 1m}]
---
$(describe_cluster)
END
    share_address
    kubeadm init --config $state/kubeadm.yaml --skip-token-print
    touch $state/joined
}

step_keys() { tar -czC $pki {ca,front-proxy-ca,etcd/ca}.{crt,key} sa.{pub,key} | base64 -w0 >&3; }

# Prints a token for NODE, and the hash of the authority.
step_invite() {
    step_forget
    kubeadm token create --ttl 30m --description "$NODE" --print-join-command | awk '{ printf "%s %s", $5, $7 }' >&3
}

step_join() {
    find_interface
    put $state/kubeadm.yaml <<END
$(begin_config JoinConfiguration && describe_node)
discovery:
  bootstrapToken: {apiServerEndpoint: "$ADDRESS:6443", token: "${INVITATION% *}", caCertHashes: ["${INVITATION#* }"]}
END
    if [ "$ROLE" = control ]; then
        echo "controlPlane: {localAPIEndpoint: {advertiseAddress: $own}}" >>$state/kubeadm.yaml
        mkdir -p $pki
        base64 -d <<<"$KEYS" | tar -xzC $pki
    fi
    kubeadm join --config $state/kubeadm.yaml
    [ "$ROLE" = worker ] || share_address
    touch $state/joined
}

read_own_range() {
    range=$(kubectl --kubeconfig /etc/kubernetes/kubelet.conf get node "$NODE" -o 'jsonpath={.spec.podCIDR}') && [ -n "$range" ]
}

# The nodes share one VXLAN segment, on which each has the first address of its /24. The routes to all possible nodes
# exist from the start, and ARP finds the owner. So no node has to learn that another has come or gone.
step_network() {
    local mtu prefix=${POD_RANGE%.0.0/16} high low
    find_interface
    retry read_own_range
    mtu=$(($(<"/sys/class/net/$device/mtu") - 50))
    IFS=. read -r _ _ high low <<<"$ADDRESS"
    put $state/network.sh <<END
ip link delete pods 2>/dev/null || true
ip link add pods mtu $mtu type vxlan id $((high * 256 + low)) group 224.0.0.254 local $own dev $device dstport 8472
ip address add ${range%/*}/32 dev pods
ip link set pods up
seq 0 255 | sed 's|.*|route add $prefix.&.0/24 via $prefix.&.0 dev pods onlink|' | grep -vF $range | ip -batch -
set -- POSTROUTING -t nat -s $range ! -d $POD_RANGE -j MASQUERADE
iptables -C "\$@" 2>/dev/null || iptables -A "\$@"
END
    put /etc/systemd/system/pod-network.service <<END
[Unit]
After=network-online.target
Before=kubelet.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -e $state/network.sh
[Install]
RequiredBy=kubelet.service
END
    systemctl enable --now pod-network
    put /etc/cni/net.d/10-atoll.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "mtu": $mtu,
   "ipam": {"type": "host-local", "subnet": "$range"}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
END
}

# core/kubernetes/health.c reads these lines.
step_status() {
    local name url
    local row='node,{.metadata.name},{.status.conditions[?(@.type=="Ready")].status},{.status.nodeInfo.kubeletVersion},'
    row+='{.status.addresses[0].address},{.metadata.labels.topology\.kubernetes\.io/zone}'
    kubectl get nodes --request-timeout 30s -o "jsonpath={range .items[*]}$row{'\n'}{end}" >&3
    etcd member list | tr -d ' ' | while IFS=, read -r _ _ name _ url _; do
        echo "etcd,$name,$(endpoint=$url etcd endpoint health >&2 && echo True)" >&3
    done
}

step_await() {
    retry kubectl wait "node/$NODE" --for "jsonpath={.status.nodeInfo.kubeletVersion}=v$VERSION"
    retry kubectl wait "node/$NODE" --for condition=Ready
}

step_label() { kubectl label --overwrite node "$NODE" "topology.kubernetes.io/zone=$ZONE"; }
step_uncordon() { retry kubectl uncordon "$NODE"; }

step_drain() {
    kubectl drain "$NODE" --ignore-daemonsets --delete-emptydir-data --force --timeout 10m && return
    kubectl uncordon "$NODE" >/dev/null
    return 1
}

# A member of etcd that has never started has no name, and would block the next join.
step_forget() {
    local id ids
    if [ "$ROLE" = control ]; then
        ids=$(etcd member list | awk -F ', ' -v name="$NODE" '$3 == name || $3 == "" { print $1 }')
        for id in $ids; do etcd member remove "$id"; done
    fi
    retry kubectl delete node "$NODE" --ignore-not-found
}

step_kubeconfig() {
    kubeadm kubeconfig user --config <(describe_cluster) --client-name "atoll:$PERSON" --org kubeadm:cluster-admins \
        --validity-period "${HOURS}h" >&3
}

# A version that the mirrors lack fails here, before the cluster changes.
step_fetch() {
    local proxy
    proxy=$(sed -n 's/.*=HTTP_PROXY=\([^ ]*\).*/\1/p' /etc/systemd/system/containerd.service.d/proxy.conf 2>/dev/null || true)
    if [ "$proxy" != "$PROXY" ]; then
        choose_proxy
        systemctl restart containerd
    fi
    choose_registry
    install_programs kubeadm
    [ "$ROLE" = worker ] || kubeadm config images pull --kubernetes-version "$VERSION"
}

step_save() { etcd --command-timeout 10m snapshot save "$state/etcd-before-$VERSION.db"; }

# Replaces kubeadm's check CreateJob, whose fixed limit of 15 s is too short for a busy node.
check_that_a_job_runs() {
    local job=(--namespace kube-system job atoll-upgrade-check)
    retry kubectl delete "${job[@]}" --ignore-not-found
    kubectl create -f - <<END
apiVersion: batch/v1
kind: Job
metadata: {name: atoll-upgrade-check, namespace: kube-system}
spec:
  ttlSecondsAfterFinished: 600
  template:
    spec:
      restartPolicy: Never
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers: [{name: check, image: "$(pause_image)", args: [-v]}]
END
    kubectl wait "${job[@]}" --for condition=Complete --timeout 5m
}

# ACTION is apply on the first control node, and node on all others.
step_upgrade() {
    [ ! -e "$state/upgraded-$VERSION" ] || return 0
    step_fetch
    [ "$ACTION" = node ] || check_that_a_job_runs
    put $state/upgrade.yaml <<END
$(begin_config UpgradeConfiguration)
apply: {kubernetesVersion: v$VERSION, patches: {directory: $patches}, ignorePreflightErrors: [CreateJob]}
node: {patches: {directory: $patches}}
END
    env -u KUBECONFIG kubeadm upgrade "$ACTION" --config $state/upgrade.yaml <<<y
    touch "$state/upgraded-$VERSION"
}

# kubeadm restores the old manifests after a failure, unless it was killed.
step_unchanged() {
    test -d /etc/kubernetes/manifests
    if [ -e "$state/upgraded-$VERSION" ] || grep -rqE "image: .*:v$VERSION\$" /etc/kubernetes/manifests; then
        echo "this node already has $VERSION, and Kubernetes cannot go back; continue the upgrade"
        return 1
    fi
}

step_kubeadm() { install_programs kubeadm; }

step_restart() {
    install_programs kubectl kubelet
    if [ -n "$CONTAINERD" ]; then
        install_containerd
        systemctl restart containerd
    fi
    systemctl restart kubelet
}

# A changed label makes the kubelet restart a static pod. etcd reads new certificates by itself.
step_renew() {
    local name
    openssl x509 -checkend $((90 * 86400)) -in $pki/apiserver.crt || touch $state/renewing
    [ -e $state/renewing ] || return 0
    kubeadm certs renew all --config <(describe_cluster)
    for name in /etc/kubernetes/manifests/kube-{apiserver,controller-manager,scheduler}.yaml; do
        sed "/^    renewed:/d; /^  labels:/a\    renewed: at-$EPOCHSECONDS" "$name" >$state/manifest
        mv $state/manifest "$name"
    done
    sleep 60
    retry fetch --insecure https://127.0.0.1:6443/readyz
    rm $state/renewing
}

step_volumes() {
    fetch "$CSI_MANIFEST" | kubectl apply -f -
    kubectl apply --server-side -f - <<END
apiVersion: v1
kind: Secret
metadata: {name: proxmox-csi-plugin, namespace: csi-proxmox}
stringData:
  config.yaml: |
    clusters: [{url: "$URL/api2/json", insecure: $INSECURE, token_id: "$TOKEN_ID", token_secret: "$TOKEN", region: "$CLUSTER"}]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: atoll, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: csi.proxmox.sinextra.dev
parameters: {storage: "$STORAGE", csi.storage.k8s.io/fstype: ext4}
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
END
    kubectl rollout restart deployment --namespace csi-proxmox
}

finish() {
    local code=$?
    if ((code != 0)); then
        sed '/^To see the stack trace\|If you know what you are doing/d' "$log" | tail -n 12 |
            sed -E 's/\b[a-z0-9]{6}\.[a-z0-9]{16}\b/TOKEN/g' >&4
        cp "$log" $state/failure.log
    fi
    rm "$log"
}

main() {
    install -d -m 700 $state
    log=$(mktemp)
    exec 3>&1 4>&2 &>"$log" 5>$state/lock
    trap finish EXIT
    # The step of an interrupted worker may still run.
    case $1 in
    packages | install | init | join | network | fetch | save | upgrade | unchanged | kubeadm | restart | renew) flock 5 ;;
    esac
    "step_$1"
}

main "$1" </dev/null
