// Parses and formats the rendezvous setting and rendezvous addresses. The *rendezvous* is an optional DHT through which
// machines connect without an open port. An address contains the machine's key and the DHT's bootstrap nodes, so an
// invite or a recovery kit needs nothing else to find the machine. Pure.

/** `public`, or `HOST:PORT,...`: the bootstrap nodes of a DHT. */
export type RendezvousNodes = string

const nodesMax = 16
/** The length of an address, which must fit into a member's claim and a recovery kit. One node always fits. */
const charactersMax = 200
// Addresses use the `/memory` protocol, which older versions forward but never dial. They cannot parse a new protocol.
const prefix = '/memory/rendezvous:'
/** `/memory/rendezvous:KEY@NODES[/p2p/PEER]`, with `+` between the nodes. */
const addressPattern = /^\/memory\/rendezvous:([\w-]{43})@([^/]+)(\/p2p\/[^/]+)?$/

export const rendezvousForms = `off, public, or up to ${nodesMax} bootstrap nodes as HOST:PORT,HOST:PORT (IPv4 or names)`

/** Undefined unless the text is `public` or a list of nodes. */
export function parseNodes(text: string): RendezvousNodes | undefined {
  if (text.toLowerCase() === 'public') return 'public'

  const nodes = [...new Set(text.toLowerCase().split(/[\s,]+/))].filter((node) => node !== '')
  const isValid = nodes.length > 0 && nodes.length <= nodesMax && nodes.every(isNode)
  return isValid ? nodes.join(',') : undefined
}

function isNode(text: string): boolean {
  const [, host = '', port] = /^([a-z\d.-]{1,128}):([1-9]\d{0,4})$/.exec(text) ?? []
  if (port === undefined || Number(port) > 65_535) return false

  const labels = host.split('.')
  const isNumeric = /^[\d.]+$/.test(host)
  if (isNumeric) return labels.length === 4 && labels.every(isOctet)

  return labels.every(isHostLabel)
}

/** Letters, digits and hyphens, with no hyphen at either end. */
function isHostLabel(label: string): boolean {
  return /^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(label)
}

function isOctet(label: string): boolean {
  return /^(0|[1-9]\d*)$/.test(label) && Number(label) < 256
}

/**
 * Formats a rendezvous address; `key` is base64url. Bootstrap nodes that do not fit into `charactersMax` are left out,
 * since any one that answers is enough to find the rest.
 */
export function rendezvousAddress(key: string, nodes: RendezvousNodes): string {
  const fullAddress = `${prefix}${key}@${nodes.replaceAll(',', '+')}`
  if (fullAddress.length <= charactersMax) return fullAddress

  const endOfLastFittingNode = fullAddress.lastIndexOf('+', charactersMax)
  return fullAddress.slice(0, endOfLastFittingNode)
}

/** Undefined for any other address. `tail` is `/p2p/…` or empty. */
export function parseRendezvous(address: string): { key: string; nodes: RendezvousNodes; tail: string } | undefined {
  const [, key, nodeList = '', tail = ''] = addressPattern.exec(address) ?? []
  if (!key) return undefined

  const nodes = parseNodes(nodeList.replaceAll('+', ','))
  return nodes ? { key, nodes, tail } : undefined
}

export function isRendezvous(address: string): boolean {
  return parseRendezvous(address) !== undefined
}

/** The nodes of the first rendezvous address in the list. */
export function nodesIn(addresses: readonly string[]): RendezvousNodes | undefined {
  return addresses.map(parseRendezvous).find((parsed) => parsed !== undefined)?.nodes
}

/**
 * Applies this machine's setting to addresses: `off` drops rendezvous addresses, and other values replace their nodes.
 */
export function underSetting(addresses: readonly string[], setting: string | undefined): string[] {
  const result: string[] = []
  for (const address of addresses) {
    const parsed = parseRendezvous(address)
    if (!parsed || setting === undefined) result.push(address)
    else if (setting !== 'off') result.push(rendezvousAddress(parsed.key, setting) + parsed.tail)
  }

  return result
}

/** The privacy notice that the user accepts when enabling the rendezvous. */
export function disclosureOf(nodes: RendezvousNodes): string {
  const who =
    nodes === 'public'
      ? 'the nodes of the public HyperDHT, which strangers run,'
      : `the nodes of the DHT at ${nodes.replaceAll(',', ', ')}`
  return `${who} learn this machine's IP address, when it is online and which machines it connects to; they get no files, names or keys, and cannot join the cluster`
}
