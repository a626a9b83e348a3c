// Users who write, rename and delete in a folder that every machine has in full, whether or not the machine's peer is
// running. Their disks have the quirks of several file systems.

import { dayMs } from '../../../base/quantities.ts'
import { mayFailUnderFaults } from '../expected-failure.ts'
import { FolderMachines } from '../peer/machines.ts'
import { type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Workload } from '../peer/users.ts'
import { fork, pick } from '../random.ts'

const folder = { name: 'edited', root: '/edited' }
const paths = ['a', 'b', 'c.txt', 'd', 'd/a', 'd/b.txt', 'd/e/a', 'E', 'e', '\u00e9', 'e\u0301']

export class DisksWorkload implements Workload {
  readonly stage: Stage
  readonly machines: FolderMachines
  readonly #accepting = new Set<PeerProgram>()
  #written = 0

  constructor(stage: Stage) {
    this.stage = stage
    this.machines = new FolderMachines(fork(stage.random), { folder, roles: ['whole'], hasQuirks: true })
  }

  prepare(first: Peer): Promise<void> {
    return programOf(first).share(folder, 'whole', 365 * dayMs)
  }

  observe(members: readonly Peer[]): void {
    this.machines.open(members)

    // Accept held files: users wrote them before the folder was open, and want to keep them.
    for (const program of members.map(programOf)) {
      if (!program.folderOf(folder)?.disk.status().held || this.#accepting.has(program)) continue
      this.#accepting.add(program)
      void program.peer.folders
        .accept(folder.name)
        .catch(mayFailUnderFaults)
        .finally(() => this.#accepting.delete(program))
    }
  }

  step(): void {
    this.edit(pick(this.stage.random, this.stage.ledger.members()))
  }

  edit({ name }: Peer): void {
    const { random, history } = this.stage
    const { disk } = this.machines.get(name)
    const log = (what: string): void => history.end(history.begin(name, `${what} in ${folder.name}`))

    const roll = random.unit()
    const path = pick(random, paths)
    const to = pick(random, paths)

    if (roll < 0.6) {
      const text = `text ${++this.#written} of ${name}`
      if (disk.write(path, text, { isPrivate: roll < 0.2 })) log(`writes '${text}' to ${path}`)
    } else if (roll < 0.8) {
      if (disk.rename(path, to)) log(`renames ${path} to ${to}`)
    } else if (disk.remove(path)) {
      log(`deletes ${path}`)
    }
  }
}
