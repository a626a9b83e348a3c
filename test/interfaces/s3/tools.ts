// restic and rclone as clients of one S3 server.
import { run } from '../../../src/lab/bench/others/program.ts'

const isInstalled = (command) => run(command, ['version']).then(Boolean, () => false)
export const skip =
  !((await isInstalled('restic')) && (await isInstalled('rclone'))) && 'restic or rclone is not installed'

/** The programs get no settings of the user's. */
export function toolsFor(program, { address, id, secret }) {
  const env = {
    PATH: process.env.PATH,
    HOME: program.directory,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ACCESS_KEY_ID: id,
    AWS_SECRET_ACCESS_KEY: secret,
    RESTIC_REPOSITORY: `s3:${address}/backups`,
    RESTIC_PASSWORD: 'password',
    RCLONE_CONFIG_POOL_TYPE: 's3',
    RCLONE_CONFIG_POOL_PROVIDER: 'Other',
    RCLONE_CONFIG_POOL_ENDPOINT: address,
    RCLONE_CONFIG_POOL_ACCESS_KEY_ID: id,
    RCLONE_CONFIG_POOL_SECRET_ACCESS_KEY: secret,
    RCLONE_S3_UPLOAD_CUTOFF: '5M',
  }
  const options = { env, cwd: program.directory }
  return {
    restic: (...args) => run('restic', ['--no-cache', ...args], options),
    rclone: (...args) => run('rclone', args, options),
  }
}
