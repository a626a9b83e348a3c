// Decides which pins an import makes, which exist already, and which stay behind. Pure.
import { CID } from 'multiformats/cid'
import type { LeftBehind } from '../../../api/kubo-import.ts'
import type { PinInfo } from '../../../api/pins.ts'
import { limits } from '../../../core/limits.ts'
import { counted } from '../../../core/units.ts'
import type { ClusterPin } from './cluster-state.ts'
import { type Inventory, type KuboPin, leftPin } from './inventory.ts'

export const filesLabel = 'kubo-files'

export interface WantedPin extends KuboPin {
  copies?: number | undefined
  expiresMs?: number | undefined
  /** It is the file tree, and no pin in Kubo, so it may change its CID. */
  isFileTree?: boolean
}

export type ExistingPin = Pick<PinInfo, 'label' | 'copies' | 'held' | 'state' | 'expires' | 'size'>

type Contents = Pick<Inventory, 'pins' | 'directPins' | 'filesRoot'>

export interface PlanFacts extends Contents {
  clusterPins: readonly ClusterPin[]
  /** The pins that potluck has, by the exact text of their CID. */
  existing: ReadonlyMap<string, ExistingPin>
  /** The members that can hold a copy. Undefined in the open network, whose pins have one copy. */
  holders: number | undefined
  nowMs: number
}

export interface Plan {
  toCopy: WantedPin[]
  /** Pins that potluck keeps at least as well already. */
  present: WantedPin[]
  left: LeftBehind[]
}

export function planImport(facts: PlanFacts): Plan {
  const { existing, nowMs } = facts
  const plan: Plan = { toCopy: [], present: [], left: [] }
  const clusterPins = new Map(facts.clusterPins.map((pin) => [contentOf(pin), pin]))
  const recursivePins = withFileTree(facts)

  for (const pin of recursivePins) {
    // The file tree stays in Kubo when a pin of the same content expires.
    const clusterPin = clusterPins.get(contentOf(pin))
    const terms = clusterPin && pin.cid === facts.filesRoot ? { ...clusterPin, expiresMs: undefined } : clusterPin
    const wanted = wantedPin(pin, terms, facts)

    if (isExpired(terms, nowMs)) plan.left.push(leftPin('expired', wanted, 'its time in IPFS Cluster is over'))
    else if (isKeptAsWanted(existing.get(pin.cid), wanted)) plan.present.push(wanted)
    else plan.toCopy.push(wanted)
  }

  // Content that potluck has by other means, such as from another node, does not stay behind.
  const covered = new Set([
    ...recursivePins.map(contentOf),
    ...Array.from(existing.keys(), (cid) => contentOf({ cid })),
  ])
  for (const pin of facts.directPins) {
    if (covered.has(contentOf(pin))) continue

    covered.add(contentOf(pin))
    plan.left.push(leftPin('direct', pin, 'potluck has no direct pins; pin it recursively in Kubo, or unpin it there'))
  }
  for (const [content, pin] of clusterPins) {
    if (covered.has(content) || isExpired(pin, nowMs)) continue

    if (pin.isSharded)
      plan.left.push(leftPin('unsupported', pin, 'it is sharded over the nodes; pin it whole in one Kubo'))
    else
      plan.left.push(
        leftPin('elsewhere', pin, 'this node does not pin it; import from the other nodes of the cluster too'),
      )
  }

  return plan
}

/** What the pins of IPFS Cluster lose on the way. */
export function notesOnClusterPins(pins: readonly ClusterPin[]): string[] {
  const losses: [text: string, applies: (pin: ClusterPin) => boolean][] = [
    ['the metadata stays behind, in the state file', ({ hasMetadata }) => hasMetadata === true],
    [
      `the name is cut to ${limits.pinLabelCharactersMax} characters`,
      ({ label = '' }) => label.length > limits.pinLabelCharactersMax,
    ],
    [`the copies are lowered to ${limits.copiesMax}`, ({ copies }) => Number(copies) > limits.copiesMax],
  ]

  return losses.flatMap(([text, applies]) => {
    const count = pins.filter(applies).length
    return count > 0 ? [`for ${counted(count, 'pin')} of IPFS Cluster, ${text}`] : []
  })
}

/** What Kubo has got between two listings. Its programs may go on writing during an import, which can take hours. */
export function addedSince(before: Contents, after: Contents): LeftBehind[] {
  const allOf = (contents: Contents): KuboPin[] => [...withFileTree(contents), ...contents.directPins]
  const known = new Set(allOf(before).map(({ cid }) => cid))

  const added = allOf(after).filter(({ cid }) => !known.has(cid))
  return added.map((pin) => leftPin('new', pin, 'Kubo got it during the import; stop the programs that add to Kubo'))
}

/** A pin of the same content keeps its own name. */
function withFileTree({ pins, filesRoot }: Contents): WantedPin[] {
  if (filesRoot === undefined) return pins

  const pin = pins.find(({ cid }) => cid === filesRoot)
  const tree = { cid: filesRoot, label: pin?.label ?? filesLabel, ...(!pin && { isFileTree: true }) }
  return [...pins.filter(({ cid }) => cid !== filesRoot), tree]
}

function wantedPin(pin: WantedPin, clusterPin: ClusterPin | undefined, { holders }: PlanFacts): WantedPin {
  const named = { ...pin, label: clusterPin?.label ?? pin.label }
  if (!clusterPin) return named
  if (holders === undefined) return { ...named, expiresMs: clusterPin.expiresMs }

  const copies = clusterPin.copies === 'everywhere' ? Math.max(holders, 1) : clusterPin.copies
  return { ...named, copies: copies && Math.min(copies, limits.copiesMax), expiresMs: clusterPin.expiresMs }
}

/** A label that differs may be the user's own, and stays. */
function isKeptAsWanted(pin: ExistingPin | undefined, wanted: WantedPin): boolean {
  if (!pin) return false

  const isLost = pin.held === 0 && pin.state !== 'copying'
  if (isLost) return false
  if (pin.label === undefined && wanted.label !== undefined) return false
  if (pin.copies < (wanted.copies ?? 0)) return false
  if (pin.expires === undefined) return true

  // An expiry is converted to the cluster's time and back, which can shift it a little.
  const toleranceMs = 60_000
  return Date.parse(pin.expires) + toleranceMs >= (wanted.expiresMs ?? Number.POSITIVE_INFINITY)
}

function isExpired(pin: ClusterPin | undefined, nowMs: number): boolean {
  return pin?.expiresMs !== undefined && pin.expiresMs <= nowMs
}

/** Equal for both versions of a CID. */
function contentOf({ cid }: { cid: string }): string {
  return CID.parse(cid).toV1().toString()
}
