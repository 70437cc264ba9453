from django.shortcuts import redirect, render
from django.views.decorators.http import require_POST

from .models import Order


def home(request):
    return render(request, "home.html", {"orders": Order.objects.order_by("-id")[:10]})


@require_POST
def place_order(request):
    Order.objects.create(item=request.POST.get("item", ""))
    return redirect("/")
