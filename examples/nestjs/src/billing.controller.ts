import { Controller, Inject } from '@nestjs/common'
import { ClientKafka, EventPattern, Payload } from '@nestjs/microservices'
import { lastValueFrom } from 'rxjs'

export const KAFKA = Symbol('KAFKA')

export interface Order {
  id: string
  quantity: number
  priceCents: number
}

@Controller()
export class BillingController {
  constructor(@Inject(KAFKA) private readonly kafka: ClientKafka) {}

  /** Nest commits the order's offset after this method, so it waits until the invoice is acknowledged. */
  @EventPattern('orders')
  async bill(@Payload() { id, quantity, priceCents }: Order): Promise<void> {
    await lastValueFrom(this.kafka.emit('invoices', { key: id, value: { orderId: id, totalCents: quantity * priceCents } }))
  }
}
