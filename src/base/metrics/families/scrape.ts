import { gauge } from '../family.ts'

export const scrapeFamilies = {
  omittedSeries: gauge('odradek_metrics_omitted_series', 'Series that the cardinality guard left out of this response.', ['family']),
  withheldSeries: gauge(
    'odradek_metrics_withheld_series',
    'Series that this response lacks because they name topics or groups, which needs a login.',
  ),
  failedCollectors: gauge('odradek_metrics_failed_collectors', 'Parts of the node whose metrics are missing from this response.'),
}
