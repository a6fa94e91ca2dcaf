"""What `helm template` makes of the chart."""

import json

import yaml
from control import run

CHART = "deploy/helm/ftqueue"
# The released chart does not know `trustedNetwork`.
OF_RELEASED = "--set=image.repository=ftqueue,clusterKeySecret=key"
LEAST = f"{OF_RELEASED},trustedNetwork=true"


def template(values, chart=CHART, release="ftqueue", check=True, least=LEAST, is_upgrade=False):
    flags = ["--namespace=jobs", least, f"--is-upgrade={is_upgrade}", "--values=-"]
    return run("helm", "template", release, chart, *flags, text=json.dumps(values), check=check)


class Release:
    """The objects by kind and name, and short cuts to the parts of the pod."""

    def __init__(self, values, **options):
        documents = filter(None, yaml.safe_load_all(template(values, **options).stdout))
        self.objects = {(it["kind"], it["metadata"]["name"]): it for it in documents}
        self.template = self.only("StatefulSet")["spec"]["template"]
        self.pod = self.template["spec"]
        (self.container,) = self.pod["containers"]

    def only(self, kind):
        (found,) = (it for it in self.objects.values() if it["kind"] == kind)
        return found

    def kinds(self):
        return {kind for kind, _ in self.objects}

    def variables(self):
        """Those with a literal value, as pod 0 gets them."""
        return {it["name"]: it["value"].replace("$(FTQUEUE_ID)", "0") for it in self.container["env"] if "value" in it}


def check_refused(checks, what, values, named):
    ran = template(values, check=False)
    checks.true(f"{what} is refused", ran.returncode != 0 and named in ran.stderr, ran.stderr)
