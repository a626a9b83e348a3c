// A program for a network namespace of its own: one round of multicast DNS on a NAS with 30 containers and two networks, but no default
// route. It prints the packets of that round, and the answers to a burst of queries from the second network.
import { execSync } from 'node:child_process'
import makeSocket from 'multicast-dns'
import { silentLog } from '../../../../src/base/log.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { LocalDiscovery } from '../../../../src/network/p2p/local-discovery.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { settled, until } from '../../../twins/until.ts'

execSync(`set -e; mount -t sysfs none /sys; ip link set lo up
  for n in 1 2; do ip link add lan$n up type bridge; ip address add 10.0.$n.2/24 dev lan$n; done
  for n in $(seq 30); do
    ip link add port$n master lan$((n % 2 + 1)) up type veth peer inner$n; ip link set inner$n addrgenmode none; ip link set inner$n up
    ip address add fe80::$n/64 dev port$n nodad
  done; while ip link | grep -q 'lan.:.*NO-CARRIER'; do sleep .1; done`)
const [name, clock, packets] = ['_test._udp.local', new VirtualClock(), []]
const other = makeSocket({ interface: '10.0.2.2', bind: '0.0.0.0' })
other.on('packet', ({ type }, { address }) => packets.push(`${type} ${address}`))
const own = { services: () => [name], addresses: () => ['/ip4/10.0.2.2/tcp/1'], onFound() {} }
using discovery = new LocalDiscovery({ ...own, clock, log: silentLog, random: seededRandom(1) })
const next = async (count) => {
  await until('the packets arrive', () => packets.length >= count)
  await settled('the packets', () => packets.length)
  return packets.splice(0).sort()
}
await discovery.step()
const round = await next(2)
for (let at = 0; at < 20; at++) other.query(name, 'PTR')
const answers = (await next(21)).slice(20)
await clock.advance(1_000)
console.log(JSON.stringify({ status: discovery.status(), round, answers, later: await next(1) }))
other.destroy()
