// The implementation of `Peer` that runs in this process. It owns the store and the online part, and its methods
// delegate to the components. Content operations hold a lease, so that garbage collection spares their blocks.

import type { CID } from 'multiformats/cid'
import type { Joined, Left, MemberInfo, PeerConnection, Rotated, RotateOptions } from '../../api/cluster.ts'
import type {
  Added,
  AddOptions,
  CatOptions,
  Entry,
  Found,
  GetOptions,
  Got,
  Imported,
  ImportOptions,
} from '../../api/content.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Peer, PeerFolders, PeerNames } from '../../api/operations.ts'
import type { CheckResult, PreviewOptions, Status } from '../../api/peer.ts'
import type { Collected, PinInfo, PinOptions, PreviewInfo, Verified } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { abandoned } from '../../base/failures.ts'
import { Scope } from '../../base/scope.ts'
import { Turns } from '../../base/turns.ts'
import { runWorkers } from '../../base/worker.ts'
import { exportCar } from '../../content/files/read/car.ts'
import { DagSizes } from '../../content/files/read/dag-sizes.ts'
import { listDirectory } from '../../content/files/read/list.ts'
import { readFile } from '../../content/files/read/read.ts'
import { resolvePath } from '../../content/files/read/resolve.ts'
import { Activities } from '../../core/activities.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import { isForGuest } from '../../core/input/pasted-message.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Passing } from '../../core/ports.ts'
import { fetchingAndWriting } from '../../core/progress.ts'
import { lastName } from '../../core/ref.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import { times } from '../../core/times.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { AccessKeys } from '../access-keys/access-keys.ts'
import { peerService } from '../autostart/autostart.ts'
import { ServedFolders } from '../buckets/folders.ts'
import { Lifecycle } from '../buckets/lifecycle.ts'
import { Uploads } from '../buckets/uploads.ts'
import { Devices, wantsPairing } from '../devices/devices.ts'
import { findingInfos } from '../health/findings/verdict.ts'
import { Monitor } from '../health/problems/monitor.ts'
import { checkStop, requireMayStop } from '../health/stop-check.ts'
import type { Config } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import { peerKits } from '../kits/kits.ts'
import { Rpc } from '../kubo/rpc.ts'
import { Mounts } from '../mounts/mounts.ts'
import { requireNoMount } from '../mounts/places.ts'
import { giveRole } from '../node/access/give-role.ts'
import type { Components } from '../node/assemble.ts'
import { learnMachines } from '../node/catch-up.ts'
import type { MachineNames } from '../node/machines.ts'
import { forgetMember, memberInfos, requireMember } from '../node/membership.ts'
import { registerKeys } from '../node/objects.ts'
import type { Online, OnlineDeps } from '../node/online.ts'
import { OnlineLifecycle } from '../node/online-lifecycle.ts'
import { type Ready, readyState } from '../node/ready.ts'
import { unpinnedData } from '../node/unpinned.ts'
import { Thumbnails, type ThumbnailsDeps } from '../thumbnails/thumbnails.ts'
import { add } from './adding.ts'
import { beforeSnapshot } from './barrier.ts'
import { importContent, rootOf, type Source, writeContent } from './content.ts'
import { Dag } from './dag.ts'
import { peerDisks } from './disks.ts'
import { attributesOfRef, peerFolders, withPlaces } from './folders/folders.ts'
import { Operations } from './in-flight.ts'
import { invitation } from './invited.ts'
import { leave, uploadsEnding } from './leaving.ts'
import { Live, pollersOf } from './live.ts'
import { peerNames } from './names.ts'
import { manageOrphans } from './orphans.ts'
import { Overview } from './overview/overview.ts'
import { PageLinks } from './page-links.ts'
import { setPinCopies } from './pin-copies.ts'
import { pinRef } from './pin-ref.ts'
import { listPins, type PinningDeps, pinContent, pinStatus } from './pins.ts'
import { previewChange } from './preview.ts'
import { type KeyOptions, Reading } from './reading.ts'
import { PinReplacements } from './replace/replacements.ts'
import { guardOperations } from './role-guard.ts'
import { routingIndex } from './routing-index.ts'
import { inviteFriend, previewFriend } from './setup/friend.ts'
import { peerSetup, type SetupDeps } from './setup/setup.ts'
import { assembleSharing, type Sharing } from './sharing.ts'
import { withFetchLimit } from './size-limit.ts'
import { stat } from './stat.ts'
import { checkup, connectionsOf, type OwnFacts, wholeStatus } from './status.ts'
import { peerTrash } from './trash.ts'
import { UnpinnedBlocks } from './unpinned-blocks.ts'
import { verifyStore } from './verify.ts'
import { peerWait } from './wait/wait.ts'

export class LocalPeer implements Peer {
  readonly #deps: OnlineDeps
  readonly #scope = new Scope()
  readonly #operations = new Operations()
  readonly #rulings = new Turns()
  readonly #startedMs: number
  readonly routing: RoutingIndex
  readonly reading: Reading
  readonly thumbnails: Thumbnails
  readonly names: PeerNames
  readonly dag: Dag
  readonly unpinned: UnpinnedBlocks
  readonly #sizes = new DagSizes()
  readonly #replacements: PinReplacements
  readonly folders: PeerFolders
  readonly kits: Peer['kits']
  readonly keys: AccessKeys
  readonly devices: Devices
  /** Folder access for protocol adapters such as S3 and WebDAV. */
  readonly served: ServedFolders
  readonly uploads: Uploads
  readonly rpc: Rpc
  readonly #sharing: Sharing
  readonly overview: Overview
  readonly service: Peer['service']
  readonly setup: Peer['setup']
  readonly disks: Peer['disks']
  readonly mounts: Mounts
  readonly wait: Peer['wait']
  readonly alerts: Peer['alerts']
  readonly #monitor: Monitor
  /** Resolves when the peer has ended by itself, with the reason. */
  readonly ended: Promise<Error>
  readonly #lifecycle: OnlineLifecycle
  /** Issues sign-in links to the web page. The HTTP server stores its addresses here. */
  readonly page: PageLinks
  readonly #live: Live
  readonly #trash: ReturnType<typeof peerTrash>

  /** `opened` holds the store and the home directory's lock, which are closed after this peer. */
  constructor(
    ports: OnlineDeps & Pick<ThumbnailsDeps, 'thumbnailCache'> & Pick<SetupDeps, 'openOther'>,
    config: Config,
    opened: Scope,
  ) {
    const activities = new Activities(ports.clock)
    const deps = { ...ports, activities, activity: activities.cluster }
    this.#deps = deps
    this.reading = new Reading({ ...deps, operations: this.#operations, peer: this }, () => this.#online)
    this.routing = routingIndex({ ...deps, operations: this.#operations }, () => this.#needOnline())
    const parts = {
      ...deps,
      operations: this.#operations,
      needFolders: () => this.#needFolders(),
      needMember: () => this.#needMember(),
      needOnline: () => this.#needOnline(),
      mounts: () => this.mounts,
      collectSoon: () => this.#online?.collectSoon(),
    }
    const settings = { config: () => this.#config, online: () => this.#online }
    const ofMounts = { ...parts, ...settings, reading: this.reading, onNews: () => this.#monitor.folderChanged() }
    this.names = peerNames({ ...parts, follow: this.follow, needOnline: () => this.#needOnline().components })
    const ofPins = { ...parts, reading: this.reading, pinning: () => this.#pinning, online: () => this.#online }
    this.unpinned = new UnpinnedBlocks({ ...parts, capacity: () => this.#config.capacity })
    this.#replacements = new PinReplacements(ofPins)
    this.dag = new Dag({ ...ofPins, unpinned: this.unpinned, replacements: this.#replacements })
    this.mounts = new Mounts(ofMounts)
    this.thumbnails = new Thumbnails({ ...deps, reading: this.reading })
    const uploading = () => ({ served: this.served, uploads: this.uploads })
    this.keys = new AccessKeys(parts)
    const ofFolders = { ...parts, reading: this.reading, thumbnails: this.thumbnails, uploading }
    this.folders = peerFolders(ofFolders, this.keys)
    const safety = (options: Abortable) => this.#monitor.safety(this.#needOnline(), options)
    const findings = (options: Abortable) => safety(options).then(findingInfos)
    this.kits = peerKits({ ...withPlaces(ofFolders), findings, config: () => this.#config })
    this.devices = new Devices({ ...deps, keys: this.keys, config: () => this.#config })
    this.served = new ServedFolders({
      ...parts,
      reading: this.reading,
      folders: this.folders,
      uploads: () => this.uploads,
    })
    this.uploads = new Uploads({ ...parts, space: () => this.served.diskSpace() })
    this.rpc = new Rpc({ ...parts, peer: this, pinning: () => this.#pinning })
    const endedKeys = (options: Abortable) => this.keys.ended(options)
    this.#monitor = new Monitor({ ...parts, ...settings, endedKeys, spaceSamples: () => this.overview.spaceSamples })
    this.alerts = { test: this.#monitor.alerts.test, dismiss: this.#dismiss }
    const isExposed = (zone: string, options: Abortable): Promise<boolean> => this.overview.isExposed(zone, options)
    const hooks = { observer: this.#monitor, beforeSnapshot: beforeSnapshot.bind(undefined, parts), isExposed }
    this.#lifecycle = new OnlineLifecycle(
      { ...deps, inheritKey: this.keys.inherit, ...hooks, served: this.served },
      config,
    )
    const requireRoom = (sizeBytes: number) => this.uploads.requireRoom(sizeBytes)
    this.#sharing = assembleSharing({ ...ofPins, lifecycle: this.#lifecycle, requireRoom })
    const pins = (options: Abortable) => listPins(this.#pinning, options)
    this.overview = new Overview({ ...parts, ...settings, pins, safety })
    this.service = peerService(parts)
    this.setup = peerSetup(this, parts)
    this.disks = peerDisks({ ...parts, followDisks: () => this.#lifecycle.followDisks() })
    this.#trash = peerTrash(ofPins)
    this.wait = peerWait({ ...ofPins, ...settings, findings })
    this.#startedMs = deps.clock.monotonicMs()
    this.page = new PageLinks(deps)
    this.#live = new Live(deps, pollersOf(this, deps.clock, settings.online))
    guardOperations(this, { home: deps.home, online: () => this.#online })
    this.#ownParts(opened)
    this.ended = deps.store.homeGone.then((error) => this.#end(error))
  }

  readonly follow: OnlineLifecycle['follow'] = (attach) => this.#lifecycle.follow(attach)

  get links(): Sharing['links'] {
    return this.#sharing.links
  }

  /** Determines from where this machine's links can be reached. */
  get opening(): Sharing['opening'] {
    return this.#sharing.opening
  }

  get follows(): Peer['follows'] {
    return this.#sharing.tickets.follows
  }

  /** The settings in force. */
  get settings(): Config {
    return this.#lifecycle.config
  }

  /** Whether a load balancer should send requests here. */
  ready(): Ready {
    return readyState({ store: this.#deps.store, online: this.#online, copies: this.#config.copies })
  }

  async goOnline(): Promise<void> {
    await this.#lifecycle.open()
    await this.#lifecycle.finishJoin()
    const lifecycle = new Lifecycle({ ...this.#deps, uploads: this.uploads, objects: () => this.#online?.objects })
    const workers = [this.#deps.activities!, this.links, this.overview, this.uploads, this.thumbnails, lifecycle]
    runWorkers(this.#scope, this.#deps, [...workers, this.#replacements, ...this.#monitor.workers])
    this.#scope.defer(this.follow((online) => this.#replacements.follow(online)))
    await this.#scope.use(this.rpc).resume()
    await this.#sharing.publishing.start(this.#scope)
    await this.#sharing.tickets.start(this.#scope)
    this.mounts.resume()
  }

  /** The names of the machines. The map is updated as they publish new names. */
  get machineNames(): MachineNames {
    return this.#needOnline().machines.names
  }

  /** Throws NO_PEER when this peer is offline. */
  identity(): { peerId: PeerId; addresses: string[] } {
    const { network } = this.#needOnline().host
    return { peerId: network.self, addresses: network.addresses() }
  }

  add(source: Source, options: AddOptions = {}): Promise<Added> {
    return this.#operations.run(options, async (signal) => {
      if (typeof source === 'string') await requireNoMount(this.#deps, source, 'add a copy that is outside it')
      const collect = () => this.#collect({ signal })
      const profile = options.profile ?? this.#config.profile
      const deps = { ...this.#deps, pinning: this.#pinning, config: this.#config, collect }
      return this.#replacements.around({ ...options, profile, signal }, (options) => add(deps, source, options))
    })
  }

  pinAdd(ref: string, options: PinOptions & KeyOptions = {}): Promise<PinInfo> {
    return this.#operations.run(options, (signal) => {
      const { store, linksOf } = this.#deps
      const deps = { loose: store.loose, linksOf, reading: this.reading, pinning: this.#pinning }
      return this.#replacements.around({ ...options, signal }, (options) => pinRef(deps, ref, options))
    })
  }

  readonly pinSet: Peer['pinSet'] = (ref, options) => {
    const deps = { operations: this.#operations, reading: this.reading, pinning: () => this.#pinning }
    return setPinCopies({ ...deps, online: () => this.#online }, ref, options)
  }

  readonly pinRemove: Peer['pinRemove'] = (ref, options) => this.#trash.pinRemove(ref, options)
  readonly pinRestore: Peer['pinRestore'] = (ref, options) => this.#trash.pinRestore(ref, options)
  readonly pinList: Peer['pinList'] = (options) => this.#trash.pinList(options)
  readonly pinOrphans: Peer['pinOrphans'] = (options = {}) =>
    this.#operations.run(options, async (signal) => ({
      orphans: await this.#rulings.run(() =>
        manageOrphans(this.#needMember(), () => this.#needFolders(), { ...options, signal }),
      ),
    }))

  readonly send: Peer['send'] = (path, options) => this.#sharing.tickets.send(path, options)
  readonly sendTo: Peer['sendTo'] = (path, ticket, options) => this.#sharing.tickets.sendTo(path, ticket, options)
  readonly publish: Peer['publish'] = (ref, options) => this.#sharing.publishing.publish(ref, options)
  readonly publishList: Peer['publishList'] = (options) => this.#sharing.publishing.list(options)
  readonly unpublish: Peer['unpublish'] = (cid, options) => this.#sharing.publishing.unpublish(cid, options)

  gc(options: LongOptions = {}): Promise<Collected> {
    return this.#operations.run(options, (signal) => this.#collect({ ...options, signal, isOrdered: true }))
  }

  verify(options: LongOptions = {}): Promise<Verified> {
    return this.#operations.run(options, (signal) => verifyStore(this.#own, { ...options, signal }))
  }

  async get(ref: string, given: GetOptions = {}): Promise<Got> {
    const requirePlace = (path: string): Promise<void> =>
      requireNoMount(this.#deps, path, 'write it elsewhere and copy it in')
    if (isForGuest(ref, given)) return await this.#sharing.tickets.get(ref, { ...given, requirePlace })

    const options = withFetchLimit({ ...given, onProgress: fetchingAndWriting(given.onProgress) })
    const deps = { ...this.#deps, table: this.#deps.store.table('written') }
    return await this.reading.run(ref, 'get', options, async (content, resolved, signal) => {
      const folders = options.preserveMode || options.preserveMtime ? this.#online?.folders : undefined
      const attributesAt = await attributesOfRef(folders, content, { ref, path: resolved.path, signal })
      // For private content, do not record where its blocks are in the written files, or they would be served to peers.
      const writing = resolved.space ? { ...deps, pieces: undefined } : deps
      return await writeContent(content, resolved, writing, {
        ...options,
        name: lastName(ref),
        requirePlace,
        attributesAt,
        signal,
      })
    })
  }

  /** With `isPassing`, a chunk is valid only until the next one is read. */
  async *cat(ref: string, options: CatOptions & Passing = {}): AsyncGenerator<Uint8Array> {
    const { offset, length, isPassing = false } = options
    yield* this.reading.stream(ref, 'cat', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      yield* readFile(content, target.cid, { offset, length, isPassing, signal })
    })
  }

  async *ls(ref: string, options: LongOptions & { recursive?: boolean | undefined } = {}): AsyncGenerator<Entry> {
    const { recursive = false } = options
    yield* this.reading.stream(ref, 'ls', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      for await (const { name, cid, sizeBytes, type } of listDirectory(content, target.cid, { recursive, signal }))
        yield { name, cid: cid.toString(), size: sizeBytes ?? null, type }
    })
  }

  readonly stat: Peer['stat'] = (ref, options = {}) => stat(this.reading, this.#deps.readable, ref, options)

  async *find(ref: string, options: LongOptions & KeyOptions = {}): AsyncGenerator<Found> {
    const { findProviders } = this.#needOnline().components
    const { reading } = this
    yield* this.#operations.stream(options, async function* (signal) {
      const { root, space } = await reading.resolve(ref, { isByKey: options.isByKey, signal })
      if (space) return

      let isFound = false
      for await (const { peer, addresses, via } of findProviders(root, { signal })) {
        isFound = true
        yield { peerId: peer, addresses, via }
      }

      const doubt = isFound
        ? undefined
        : await reading.doubtOfAbsence({ root, path: [] }, `no reachable peer provides ${root}`, { signal })
      if (doubt) throw doubt
    })
  }

  async *exportCar(ref: string, options: LongOptions = {}): AsyncGenerator<Uint8Array> {
    yield* this.reading.stream(ref, 'export', options, async function* (content, resolved, signal) {
      const target = await resolvePath(content, resolved, { signal })
      await content.fetchDag(target.cid, { signal })
      yield* exportCar(content, [target.cid], { signal })
    })
  }

  importCar(car: AsyncIterable<Uint8Array>, { pin = true, ...options }: ImportOptions = {}): Promise<Imported[]> {
    return this.#operations.run(options, (signal) => {
      const pinRoot = pin ? (root: CID) => pinContent(this.#pinning, root, {}, { signal }) : undefined
      return importContent({ ...this.#deps, online: this.#online }, car, { ...options, signal, pin: pinRoot })
    })
  }

  async *peers(options: Abortable = {}): AsyncGenerator<PeerConnection> {
    const online = this.#needOnline()
    yield* this.#operations.stream(options, () => connectionsOf(online))
  }

  async *members(options: Abortable = {}): AsyncGenerator<MemberInfo> {
    const components = this.#needMember()
    const names = this.machineNames
    const { clock, monitor } = this.#own
    yield* this.#operations.stream(options, async function* (signal) {
      yield* await memberInfos(components, names, { clock, signal, lastSeen: monitor.lastSeen() })
    })
  }

  async machines(): Promise<Record<string, string>> {
    return Object.fromEntries(this.machineNames)
  }

  leave(options: Parameters<Peer['leave']>[0] = {}): Promise<Left> {
    return this.#operations.run(options, async (signal) => {
      this.mounts.requireNone()

      const { keys, uploads } = this
      const deps = { clock: this.#deps.clock, mounts: () => this.mounts, lifecycle: this.#lifecycle, keys, uploads }
      return await leave(deps, { ...options, signal })
    })
  }

  forget(peer: string, options: Parameters<Peer['forget']>[1] = {}): Promise<{ peerId: PeerId }> {
    const hub = this.#lifecycle.forgetHub(peer)
    if (hub) return hub
    this.#needMember()
    return this.#naming([peer], options, (signal) =>
      forgetMember(this.#needOnline(), peer, { ...options, clock: this.#deps.clock, signal }),
    )
  }

  readonly recover: Peer['recover'] = (options = {}) =>
    this.#operations.run(options, (signal) => {
      const votedKeys = (): Promise<string[]> => registerKeys(this.#needOnline(), { signal })
      return this.#needMember().records.recover({ ...options, votedKeys, signal })
    })

  connect(address: string, options: Abortable = {}): Promise<{ peerId: PeerId }> {
    const { host, knownHubs } = this.#needOnline()
    return this.#operations.run(options, async (signal) => {
      const peerId = await host.network.connect(address, { signal })
      await knownHubs.note(peerId, address)
      return { peerId }
    })
  }

  readonly invite: Peer['invite'] = (options = {}) =>
    this.#operations.run(options, (signal) =>
      (options.friend ?? options.convert ?? options.rendezvous) === undefined
        ? invitation(this.#needOnline(), { ...options, signal }, this.#deps.clock)
        : inviteFriend(this, { ...options, signal }),
    )

  readonly friendPreview: Peer['friendPreview'] = (options = {}) =>
    this.#operations.run(options, (signal) => previewFriend(this, { signal }))

  readonly role: Peer['role'] = (machine, role, options = {}) =>
    this.#naming([machine], options, (signal) =>
      giveRole(this.#needOnline(), { machine, role, copies: this.#config.copies }, { signal }),
    )

  join(line: string, options: Abortable = {}): Promise<Joined> {
    return this.#operations.run(options, (signal) => {
      this.mounts.requireNone()
      return this.#lifecycle.join(line, { signal })
    })
  }

  readonly joinPreview: Peer['joinPreview'] = ({ line } = {}) => this.#lifecycle.preview(line)

  rotate({ exclude = [], ...options }: RotateOptions = {}): Promise<Rotated> {
    return this.#naming(exclude, options, (signal) => this.#lifecycle.rotate(exclude, { signal }))
  }

  status(): Promise<Status>
  status(ref: string, options?: Abortable): Promise<PinInfo>
  status(options: PreviewOptions): Promise<PreviewInfo>
  status(ref: string | undefined, options?: Abortable): Promise<Status | PinInfo>
  status(options: Abortable): Promise<Status>
  async status(
    asked?: string | Partial<PreviewOptions>,
    given: Partial<PreviewOptions> = {},
  ): Promise<Status | PinInfo | PreviewInfo> {
    const ref = typeof asked === 'object' ? undefined : asked
    const { preview, ...options } = typeof asked === 'object' ? asked : given
    if (preview !== undefined) {
      if (ref !== undefined)
        throw new NodeError('REQUEST_INVALID', 'a preview covers all pins, and cannot be limited to one')
      const { clock } = this.#deps
      const online = this.#needOnline()
      const components = requireMember(online.components)
      return await this.#operations.run(options, async (signal) => {
        await learnMachines(online, /^forget=(.+)$/su.exec(preview)?.slice(1) ?? [], { clock, signal })
        const info = await previewChange(components, online.machines.names, preview, { signal })
        const unpinned = info.change === 'leave' && (await unpinnedData(this.#deps.store, components.pins, { signal }))

        // `unreached` marks a list that may be incomplete.
        const ending = info.change === 'zone' ? [] : acceptPartial(await this.keys.endingWith(info.peerId, { signal }))
        const uploads = info.change === 'leave' && uploadsEnding(this.uploads, online.folders)
        return { ...info, ...uploads, ...(unpinned && { unpinned }), ...(ending.length > 0 && { endingKeys: ending }) }
      })
    }
    if (ref === undefined) return await this.#operations.run(options, (signal) => wholeStatus(this.#own, { signal }))
    const pinning = this.#pinning
    return await this.reading.run(ref, 'status', options, async (content, resolved, signal) =>
      pinStatus(pinning, await rootOf(content, resolved, signal), { signal }),
    )
  }

  async *doctor(options: Abortable = {}): AsyncGenerator<CheckResult> {
    yield* this.#operations.stream(options, (signal) => checkup(this.#own, { signal }))
    yield await this.#operations.run(options, (signal) => this.thumbnails.check({ signal }))
    const service = await this.#deps.environment.checkService?.()
    if (service) yield service
  }

  readonly events: Peer['events'] = ({ since, ...options } = {}) =>
    this.#operations.stream(options, (signal) => this.#live.watch({ since, signal }))

  readonly ui: Peer['ui'] = async (options = {}) =>
    wantsPairing(options) ? await this.devices.pair(options) : { url: this.page.link() }
  readonly stopCheck: Peer['stopCheck'] = (options = {}) =>
    this.#operations.run(options, (signal) =>
      checkStop(
        { components: this.#needMember(), names: this.machineNames, uploads: this.uploads, clock: this.#deps.clock },
        (options) => this.overview.report({ machine: undefined, zone: undefined, ...options }),
        signal,
      ),
    )

  readonly stop: Peer['stop'] = async ({ check, ...options } = {}) => {
    if (check) requireMayStop(await this.stopCheck(options))
    else await this.shutDown()

    return { pid: process.pid }
  }

  /** The implementation of `stop`. A program that must close its own servers first replaces this function. */
  shutDown = (): Promise<void> => this.#close()

  config(key?: string, value?: string): Promise<Partial<Config>> {
    return this.#lifecycle.configure(key, value)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#close()
  }

  /** The parts close in reverse order. */
  #ownParts(opened: Scope): void {
    this.#scope.use(opened)
    this.#scope.use(this.#lifecycle)
    this.#scope.use(this.#monitor)
    this.#scope.use(this.thumbnails)
    this.#scope.defer(() => this.#operations.stop())
    this.#scope.use(this.devices)
    this.#scope.use(this.mounts)
  }

  readonly #dismiss: Peer['alerts']['dismiss'] = (id, options = {}) =>
    this.#operations.run(options, (signal) =>
      this.#monitor.dismiss(this.#needOnline(), id, { signal }).then(() => ({ id })),
    )

  #close(): Promise<void> {
    const { failures } = this.#deps.log
    if (failures) failures.isStopping = true
    return this.#scope.close()
  }

  /** Stops the peer when its home directory is gone, so that others stop relying on it. Errors on close are ignored. */
  async #end(why: Error): Promise<Error> {
    this.#deps.log.warn(why.message)
    await this.#operations.stop(why)
    // Wait up to `stopMs` for the peer to close. Meanwhile, clients with pending requests can receive the error.
    await Promise.race([this.#close().catch(abandoned), sleep(this.#deps.clock, times.stopMs)])
    return why
  }

  /** Runs an operation that looks up machines by name, after asking the members for any name that is unknown here. */
  #naming<T>(machines: readonly string[], options: Abortable, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#operations.run(options, async (signal) => {
      await learnMachines(this.#needOnline(), machines, { clock: this.#deps.clock, signal })
      return await work(signal)
    })
  }

  #needMember(): Components {
    return requireMember(this.#needOnline().components)
  }

  #needFolders(): AllFolders {
    const { components, folders } = this.#needOnline()
    requireMember(components)
    if (!folders) throw new NodeError('NO_MEMBER', 'this peer became a member after it started: restart the peer')
    return folders
  }

  #needOnline(): Online {
    return this.#lifecycle.need()
  }

  get #online(): Online | undefined {
    return this.#lifecycle.online
  }

  get #config(): Config {
    return this.#lifecycle.config
  }

  get #own(): OwnFacts {
    const parts = { page: this.page, mounts: this.mounts, monitor: this.#monitor, startedMs: this.#startedMs }
    return { ...this.#deps, ...parts, online: this.#online, config: this.#config }
  }

  get #pinning(): PinningDeps {
    const { store, clock } = this.#deps
    return { store, clock, sizes: this.#sizes, components: this.#online?.components, copies: this.#config.copies }
  }

  async #collect(options: LongOptions & { isOrdered?: boolean }): Promise<Collected> {
    const { environment, store } = this.#deps
    const { blocks, bytes, kept, incomplete } = await environment.withReserve(() => store.gc(options))
    await this.thumbnails.prune()
    await environment.makeReserve()
    return { blocks, bytes, kept, incomplete: incomplete.map(String) }
  }
}
