import logging
import signal
import time

from django.core.management.base import BaseCommand
from django.db import transaction

from ...models import Order

logger = logging.getLogger(__name__)


class Command(BaseCommand):
    help = "Ships orders until it gets SIGTERM."
    is_stopping = False

    def handle(self, *args, **options):
        # A release stops the old worker with SIGTERM. It finishes the current order first.
        signal.signal(signal.SIGTERM, self.stop)

        while not self.is_stopping:
            if order := ship_next_order():
                logger.info("handled %s", order.item)
            else:
                time.sleep(1)

    def stop(self, _signal, _frame):
        self.is_stopping = True


@transaction.atomic
def ship_next_order():
    # The old and the new worker run together during a release. The lock gives each order to one of them.
    order = Order.objects.select_for_update(skip_locked=True).filter(is_shipped=False).first()
    if order:
        order.is_shipped = True
        order.save()
    return order
