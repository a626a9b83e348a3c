// Ledgers of named machines that exchange statements only when a test says so.
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { envelopesOf } from '../../../src/network/p2p/envelopes.ts'
import { identityFromSeed } from '../../../src/network/p2p/identity.ts'
import { Ed25519Signer } from '../../../src/network/p2p/signer.ts'
import { FolderKeys } from '../../../src/network/rights/keys.ts'
import { Ledger } from '../../../src/network/rights/ledger.ts'
import { MemoryTable } from '../../twins/table.ts'

const identities = Array.from({ length: 5 }, (_, at) => identityFromSeed(new Uint8Array(32).fill(at + 1)))
export const signers = identities.map((identity) => new Ed25519Signer(identity))

export function machine(at, table = new MemoryTable()) {
  const clock = { nowMs: () => 1_000, monotonicMs: () => 0 }
  const [signer, random] = [signers[at], seededRandom(at)]
  const ledger = new Ledger({ table, signer, clock, log: silentLog })
  const envelopes = envelopesOf(identities[at], random)
  const keys = new FolderKeys({ ledger, self: signer.self, envelopes, clock, random })
  return { id: signer.self, signer, table, ledger, keys }
}

/** The first machine founds the cluster and admits the others in order. Machines beyond the roles are strangers. */
export async function founded(...roles) {
  const all = signers.map((_, at) => machine(at))
  await all[0].ledger.found()
  for (const [at, role] of roles.entries()) await all[0].ledger.assign(all[at + 1].id, role)
  await meet(...all)
  return all
}

export async function meet(...machines) {
  for (const from of machines) for (const to of machines) await to.ledger.learn(from.ledger.statements(), from.id)
}
