// Real file systems on loop images in the sandbox, owned by the ordinary user. They can be unmounted, and can lose power.
import { until } from '../../twins/until.ts'
import { lacks, rootShell, scratch, user } from './sandbox.ts'

const ext4 = { format: 'mkfs.ext4 -q -m 0 -b 4096 -I 256', mount: '-o loop,commit=600' }
const kinds = {
  ext4,
  XFS: { format: 'mkfs.xfs -q', mount: '-o loop,nouuid' },
  btrfs: { format: 'mkfs.btrfs -q', mount: '-o loop' },
  exFAT: { format: 'mkfs.exfat -c 4K', mount: `-t exfat-fuse -o loop,uid=${user.uid},gid=${user.gid}` },
  /** As `sudo mount` leaves it: everybody may write, and only root may set modes and times. */
  'exFAT of root': { format: 'mkfs.exfat -c 4K', mount: '-t exfat-fuse -o loop' },
  /** With the naming rules of Windows. This driver then lists all names in lowercase, and limits them to 255 bytes. */
  NTFS: { format: 'mkntfs -FQq', mount: '-t lowntfs-3g -o loop,ignore_case,windows_names' },
  'NTFS with long names': { format: 'mkntfs -FQq', mount: '-t ntfs-3g -o loop' },
  bindfs: { ...ext4, fuse: 'bindfs' },
  'bindfs without chmod': { ...ext4, fuse: 'bindfs --chmod-deny' },
  mergerfs: { ...ext4, fuse: 'mergerfs -o allow_other,minfreespace=1M' },
}

export type Kind = keyof typeof kinds

let count = 0

export class Disk {
  readonly path = `${scratch}/disk-${count++}`
  /** Where the image is mounted: below the FUSE layer, if there is one. */
  readonly backing: string
  readonly kind: Kind
  readonly image = `${this.path}.img`
  /** Why this machine cannot mount it. */
  skip: string | undefined

  private constructor(kind: Kind) {
    this.kind = kind
    this.backing = kinds[kind].fuse ? `${this.path}-backing` : this.path
  }

  static async create(kind: Kind, size = '400M'): Promise<Disk> {
    const disk = new Disk(kind)
    const { format, fuse = 'mount' } = kinds[kind]
    disk.skip = lacks(...[format, fuse].map((command) => command.split(' ')[0]))
    if (disk.skip) return disk
    await rootShell(`mkdir -p ${disk.path} ${disk.backing}; truncate -s ${size} ${disk.image}; ${format} ${disk.image}`)
    disk.skip = await disk.mount().catch((error) => `cannot mount ${kind}: ${error.stderr.trim()}`)
    if (!disk.skip && disk.isPosix)
      await rootShell(`chown ${user.uid}:${user.gid} ${disk.path}; sync -f ${disk.backing}`)
    return disk
  }

  /** It stores modes, owners, links and holes. */
  get isPosix(): boolean {
    return !/^(exFAT|NTFS)/.test(this.kind)
  }

  async mount(access: 'rw' | 'ro' = 'rw'): Promise<undefined> {
    const { mount, fuse } = kinds[this.kind]
    await rootShell(`mount ${mount},${access} ${this.image} ${this.backing}`)
    if (fuse) await rootShell(`${fuse} ${this.backing} ${this.path}`)
  }

  async unmount(): Promise<void> {
    // A scan, or a FUSE daemon that is exiting, keeps a mount busy for a moment.
    for (const path of new Set([this.path, this.backing]))
      await until(`${path} is unmounted`, async () => !(await rootShell(`umount ${path} || echo busy`)), {
        everyMs: 100,
      })
    await until('the image is detached', async () => !(await rootShell(`losetup -j ${this.image}`)), { everyMs: 100 })
  }

  async remount(access?: 'rw' | 'ro'): Promise<void> {
    await this.unmount()
    await this.mount(access)
  }

  /** Keeps only what has reached the device. Syncing another file first commits the journal, so names survive without their data. */
  async losePower(): Promise<void> {
    if (this.isPosix) await rootShell('date > other; sync other', this.backing)
    await rootShell(`cp ${this.image} ${this.image}.cut`)
    await this.unmount()
    await rootShell(`mv ${this.image}.cut ${this.image}`)
    await this.mount()
  }
}
