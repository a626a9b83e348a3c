// Small Debian machines that boot systemd, in two houses. Their router has no way out, and passes no TCP between the houses.
// POTLUCK_TEST_DEBIAN names a directory in which the system is kept between runs.
import assert from 'node:assert/strict'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { shellWord } from '../../../src/base/shell-word.ts'
import { labMissing } from '../../network/p2p/lab/lab.ts'
import { reachableDirectory } from '../../twins/ordinary-user.ts'
import { until } from '../../twins/until.ts'

export const internet = '203.0.113.1'
const packages = 'systemd,systemd-sysv,dbus,dbus-user-session,libpam-systemd,polkitd,sudo,libatomic1'
const cgroups = spawnSync('findmnt', ['-fnt', 'cgroup2', '-O', 'rw', '-o', 'TARGET'], {
  encoding: 'utf8',
}).stdout?.trim()
const sh = (script: string, cwd = '/') => promisify(execFile)('sh', ['-ec', `umask 022; ${script}`], { cwd })

export async function machinesMissing(): Promise<string | false> {
  const lacking = ['debootstrap', 'systemd-nspawn'].find((name) => spawnSync(name, ['--version']).status !== 0)
  return (
    (await labMissing()) ?? (lacking ? `${lacking} is not installed` : !cgroups && 'there is no cgroup2 to write to')
  )
}

export class Town extends AsyncDisposableStack {
  router = `potluck-town-${process.pid}`
  directory = ''
  system = ''
  #hosts = 1

  async open(): Promise<void> {
    this.directory = await reachableDirectory('potluck-town-')
    this.defer(() => sh(`rm -rf --one-file-system ${this.directory}`))
    this.system = process.env.POTLUCK_TEST_DEBIAN ?? join(this.directory, 'debian')
    if (!existsSync(join(this.system, 'etc/sudoers.d/owner')))
      await sh(`debootstrap --variant=minbase --include=${packages} bookworm ${this.system}; cd ${this.system}
        chroot . useradd --create-home --uid 1000 owner; truncate -s 0 etc/machine-id etc/resolv.conf
        echo 'owner ALL=NOPASSWD: ALL' >etc/sudoers.d/owner`)
    await sh(`ip netns add ${this.router}`)
    this.defer(() => sh(`ip netns delete ${this.router}`))
    const wiring = `ip link set lo up; ip address add ${internet}/32 dev lo; echo 1 >/proc/sys/net/ipv4/ip_forward
      for n in 1 2; do ip link add house$n address 02:00:00:00:00:0$n up type bridge mcast_snooping 0; ip address add 10.0.$n.1/24 dev house$n
        ip route replace 10.0.$n.0/24 dev house$n src ${internet}; done
      nft 'add table ip town; add chain ip town between { type filter hook forward priority 0; }'
      for way in 'house1 oifname house2' 'house2 oifname house1'; do nft add rule ip town between iifname $way ip protocol tcp drop; done`
    await sh(`ip netns exec ${this.router} sh -ec ${shellWord(wiring)}`)
  }

  /** Runs Node.js at the address `internet`. Returns what it has printed so far. */
  serve(...args: string[]): () => string {
    const child = spawn('ip', ['netns', 'exec', this.router, process.execPath, ...args])
    this.defer(() => void child.kill('SIGKILL'))
    let printed = ''
    child.stdout.on('data', (bytes) => {
      printed += bytes
    })
    return () => printed
  }

  /** Not booted yet. */
  async machine(name: string, house: 1 | 2): Promise<Machine> {
    const machine = new Machine(name, this)
    const { id, directory } = machine
    await sh(`mkdir ${directory}; cd ${directory}; mkdir root changes scratch; ip netns add ${id}`)
    this.defer(() => sh(`ip netns delete ${id}`))
    await sh(`mount -t overlay -o lowerdir=${this.system},upperdir=changes,workdir=scratch none root`, directory)
    this.defer(() => sh('umount root', directory))
    this.defer(() => machine.cutPower())
    await sh(`ip -n ${this.router} link add name to-${name} master house${house} up type veth peer eth0 netns ${id}
      for step in 'link set lo up' 'link set eth0 up' 'address add 10.0.${house}.${++this.#hosts}/24 dev eth0' 'route add default via 10.0.${house}.1'
      do ip -n ${id} $step; done; cp ${shellWord(process.execPath)} ${directory}/root/usr/bin/node; chmod 755 ${directory}/root/usr/bin/node`)
    machine.write('etc/hostname', name)
    machine.write('etc/hosts', `127.0.0.1 localhost ${name}\n`)
    return machine
  }
}

class Machine {
  id: string
  directory: string
  #group: string
  #ended: Promise<unknown> | undefined

  constructor(name: string, town: Town) {
    this.id = `${town.router}-${name}`
    this.directory = join(town.directory, name)
    this.#group = `${cgroups}/${this.id}`
  }

  write(path: string, content: string | Uint8Array): void {
    mkdirSync(dirname(join(this.directory, 'root', path)), { recursive: true })
    writeFileSync(join(this.directory, 'root', path), content)
  }

  /** Installs or upgrades the program, as npm does: a running peer keeps its old files. */
  async install(files: Map<string, Uint8Array>): Promise<void> {
    await sh('rm -rf root/opt/potluck', this.directory)
    for (const [path, content] of files) this.write(`opt/potluck/${path}`, content)
    await sh('chmod -R 755 root/opt; ln -sf /opt/potluck/src/cli/launch.js root/usr/bin/potluck', this.directory)
  }

  async boot(): Promise<void> {
    mkdirSync(this.#group)
    const inside = `mount -t tmpfs none /run; mount -t cgroup2 none /sys/fs/cgroup
      exec systemd-nspawn -bD root -M ${this.id} --keep-unit --register=no --resolv-conf=off --link-journal=no --console=read-only`
    const script = `echo $$ >${this.#group}/cgroup.procs
      exec ip netns exec ${this.id} unshare --cgroup --pid --fork --mount-proc sh -ec ${shellWord(inside)} >console 2>&1`
    const child = spawn('sh', ['-ec', script], { cwd: this.directory, stdio: 'ignore' })
    this.#ended = once(child, 'exit')
    await until(
      'it has booted',
      () => {
        assert.equal(
          child.exitCode,
          null,
          child.exitCode === null ? '' : readFileSync(`${this.directory}/console`, 'utf8'),
        )
        return this.root('systemctl is-active systemd-logind && systemctl is-active systemd-user-sessions').then(
          Boolean,
          () => false,
        )
      },
      { everyMs: 200 },
    )
  }

  async reboot(): Promise<void> {
    // The command may be ended by what it has started.
    await this.root('systemctl poweroff').catch(() => {})
    await this.#ended
    await this.cutPower()
    await this.boot()
  }

  async cutPower(): Promise<void> {
    if (!existsSync(this.#group)) return
    writeFileSync(`${this.#group}/cgroup.kill`, '1')
    await until('its processes have ended', () =>
      readFileSync(`${this.#group}/cgroup.events`, 'utf8').includes('populated 0'),
    )
    await sh(`find ${this.#group} -depth -type d -delete`)
  }

  /** Runs a line without any login. It must succeed; returns both of its outputs. */
  async root(line: string): Promise<string> {
    const [init] = readFileSync(`${this.#group}/payload/init.scope/cgroup.procs`, 'utf8').split('\n')
    const env = { PATH: '/usr/sbin:/usr/bin', HOME: '/root' }
    const child = spawn('nsenter', ['--all', '--target', init, 'sh', '-c', `{ ${line}\n} 2>&1 </dev/null`], { env })
    const [said, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
    if (process.env.POTLUCK_DEBUG) console.log(`${this.id}: ${line.slice(0, 200)}\n${said.slice(0, 2_500)}`)
    assert.equal(code, 0, `${line}\n${said}`)
    return said.trim()
  }

  /** The owner logs in, runs a line, and logs out. With `answers`, that is at a terminal, where each is typed once it is asked for. */
  user(line: string, answers?: [question: string, answer: string][]): Promise<string> {
    const typing = answers?.map(
      ([question, answer]) =>
        `for _ in $(seq 600); do grep -qsF ${shellWord(question)} .said && break; sleep .1; done; echo ${shellWord(answer)}`,
    )
    const script = typing ? `rm -f .said; { ${typing.join('; ')}; } | script -qfec ${shellWord(line)} .said` : line
    const escaped = shellWord(script.replaceAll('$', () => '$$'))
    return this.root(
      `systemd-run --quiet --wait --pipe --collect --uid=owner -p PAMName=runuser-l -p WorkingDirectory=/home/owner sh -c ${escaped}`,
    )
  }

  /** Without a login, which would start the user's services. */
  async status(home = '.potluck') {
    const asking = `setpriv --reuid=1000 --regid=1000 --clear-groups env HOME=/home/owner potluck --home /home/owner/${home} --json --quiet status`
    await until(
      'its peer runs',
      async () => (await this.root(`cat /home/owner/${home}/api.json || true`)).includes('token'),
      { everyMs: 200 },
    )
    return JSON.parse(await this.root(asking))
  }
}
