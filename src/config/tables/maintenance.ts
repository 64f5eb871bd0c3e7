import { list } from '../config-key.ts'

export const maintenanceKey = list('odradek.maintenance.brokers', '', 'low', {
  mode: 'cluster-wide',
  does: 'Ids of the brokers in maintenance. `odradek node drain --hold` and `odradek node undrain` change this cluster default.',
})
